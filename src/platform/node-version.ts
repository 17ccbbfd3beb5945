/**
 * The first import of every entry, so that an older Node.js is told what is wrong before anything else fails in words that say
 * nothing of it. Whatever such a version does not have must be taken from the default export of its module, as here: a named
 * import that is missing is a SyntaxError, and comes before the first line of any module is run.
 */
import zlib from 'node:zlib'

/** As `engines` in package.json. */
const NEEDED = '^20.19.0 || ^22.12.0 || >=24'

if (typeof zlib.crc32 !== 'function') {
  const error = new Error(`skein needs Node.js ${NEEDED}, and this is ${process.version}: nothing was loaded`)
  // Where it was thrown helps nobody.
  error.stack = `Error: ${error.message}`
  throw error
}
