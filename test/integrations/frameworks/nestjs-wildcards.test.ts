/** The wildcard syntaxes of NestJS patterns. */
import { expect, test } from 'vitest'
import { WildcardPatterns } from '../../../src/integrations/frameworks/nestjs/wildcards.js'

test.each([
  ['nats', 'a.*.c', ['a.b.c'], ['a.c', 'a.b.b.c', 'axb.c']],
  ['nats', 'a.>', ['a.b', 'a.b.c'], ['a', 'a.']],
  ['nats', '(a):*', ['(a):b'], ['a:b']],
  ['redis', 'a.*', ['a.', 'a.b.c'], ['ab']],
  ['redis', '[a-c]?\\*', ['bx*'], ['dx*', 'bxy']],
  ['mqtt', 'a/+/#', ['a/b', 'a/b/c/d'], ['a', 'b/b']],
  ['none', 'a.*', [], ['a.b']],
] as const)('%s: %s matches %j but not %j', (syntax, pattern, matching, others) => {
  const patterns = new WildcardPatterns(syntax)
  patterns.add(pattern)
  expect([...matching, ...others].filter((subject) => patterns.matching(subject).length > 0)).toEqual(
    matching,
  )
})
