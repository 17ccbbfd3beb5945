import { expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

test('no two classes have the same name', () => {
  const homes = new Map<string, string[]>()
  for (const { path, text } of sourceFiles()) {
    if (!/^src\/.*\.ts$/.test(path)) continue
    for (const [, name = ''] of text.matchAll(/^(?:export )?(?:default )?(?:abstract )?class (\w+)/gm))
      homes.set(name, [...(homes.get(name) ?? []), path])
  }
  expect(homes.size).toBeGreaterThan(100)
  expect([...homes].filter(([, paths]) => paths.length > 1)).toEqual([])
})
