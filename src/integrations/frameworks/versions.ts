/** Checks at startup that an installed framework is one that its adapter supports. */
import { SkeinError } from '../../base/errors.js'
import { warnProcess } from '../../base/options/log-boundary.js'
import { requireHere } from '../../base/package-files.js'

/** The oldest supported version of each framework, and the first version that has not been tested. */
const RANGES = {
  moleculer: { from: '0.14.7', below: '0.16' },
  '@nestjs/microservices': { from: '11.1.4', below: '13' },
  'socket.io-adapter': { from: '2.5.4', below: '3' },
} as const

type Framework = keyof typeof RANGES

const warned = new Set<Framework>()

/**
 * Throws `ERR_SKEIN_INVALID_OPTION` if the framework lacks an API that the adapter needs, and warns once if it
 * is newer than the tested versions. The API decides, because a bundled framework has no readable version.
 */
export function checkFramework(
  name: Framework,
  hasRequiredApi: boolean,
  version = installedVersion(name),
): void {
  const { from, below } = RANGES[name]
  const found = version === undefined ? `the installed version of ${name}` : `${name} ${version}`
  const supported = `${name}@">=${from} <${below}"`
  if (!hasRequiredApi)
    throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `skein does not support ${found}. Install ${supported}`)
  if (version === undefined || rankOf(version) < rankOf(below) || warned.has(name)) return
  warned.add(name)
  warnProcess(`skein has not been tested with ${found}. It supports ${supported}`)
}

function rankOf(version: string): number {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major * 1000 + minor
}

function installedVersion(name: Framework): string | undefined {
  try {
    return (requireHere(`${name}/package.json`) as { version: string }).version
  } catch {
    return undefined
  }
}
