/** The startup check of framework versions. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { checkFramework } from '../../../src/integrations/frameworks/versions.js'

test.each(['@nestjs/microservices', 'socket.io-adapter'] as const)(
  '%s without a required API is refused with its version and the remedy',
  (name) => {
    expect(() => checkFramework(name, false)).toThrow(new RegExp(`${name} \\d+\\.\\d+.*Install ${name}@`))
  },
)

test('a version newer than the tested ones causes a warning', async () => {
  checkFramework('moleculer', true, '0.15.9')
  checkFramework('moleculer', true, '1.0.0')
  expect(String(await once(process, 'warning'))).toContain('not been tested with moleculer 1.0.0')
})
