// The copy of uWebSockets.js that these tests have has no binary for Node.js 22 and later, and says so when it is loaded. Nobody would
// have it installed there: with this module it is not.
import module from 'node:module'

module.registerHooks({
  resolve(specifier, context, next) {
    return next(specifier === 'uWebSockets.js' ? 'uWebSockets.js-is-not-installed' : specifier, context)
  },
})
