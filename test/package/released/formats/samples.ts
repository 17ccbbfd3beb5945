/** The byte samples of all stored releases. `npm run release:store` adds a release. */
import { readdirSync, readFileSync } from 'node:fs'

/** By release, and then by format. */
export const RELEASES: Record<string, Record<string, string[]>> = Object.fromEntries(
  readdirSync(new URL('.', import.meta.url))
    .filter((name) => name.endsWith('.json'))
    .map((name) => [
      name.replace('.json', ''),
      JSON.parse(readFileSync(new URL(name, import.meta.url), 'utf8')),
    ]),
)

export function samplesOf(format: string): [release: string, sample: string][] {
  return Object.entries(RELEASES).flatMap(([release, formats]) =>
    (formats[format] ?? []).map((sample): [string, string] => [release, sample]),
  )
}
