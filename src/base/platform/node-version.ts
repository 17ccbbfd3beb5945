/**
 * Rejects a Node.js without `process.getBuiltinModule` with a clear message. It does not compare version
 * numbers, so some unsupported versions pass. Every entry imports this module first.
 *
 * Newer Node.js APIs, such as `zlib.crc32`, must be accessed through their module's default export. A missing
 * named import is a SyntaxError that is thrown before this check can run.
 */

/** Must match `engines` in package.json. */
const NEEDED = '^20.19.0 || ^22.12.0 || >=24'

if (typeof process.getBuiltinModule !== 'function') {
  const error = new Error(`skein needs Node.js ${NEEDED}, and this is ${process.version}: nothing was loaded`)
  // A stack trace would only distract from the message.
  error.stack = `Error: ${error.message}`
  throw error
}
