/** Writes a test file that runs `scenario.cjs` under the fake timers of a test runner. */
import { fileURLToPath } from 'node:url'

const SCENARIO = fileURLToPath(new URL('scenario.cjs', import.meta.url))

/** When the timers are installed, relative to loading skein. */
export const MOMENTS = ['before', 'after'] as const

/** `install` is a statement. `load` is `require` or `await import`. */
export function suiteOf(moment: (typeof MOMENTS)[number], install: string, load: string): string {
  return `test('runs', async () => {
    ${moment === 'before' ? install : ''}
    const modules = [${load}('skein'), ${load}('skein/testing')]
    ${moment === 'after' ? install : ''}
    const loaded = ${load}(${JSON.stringify(SCENARIO)})
    for (const snapshots of ['replicated', undefined]) await (loaded.default ?? loaded)(...modules, snapshots)
  })`
}
