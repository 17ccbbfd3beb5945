// Hides uWebSockets.js from snippets. The installed copy has no binary for Node.js 22 and later, and would
// print a warning there.
import module from 'node:module'

module.registerHooks({
  resolve(specifier, context, next) {
    return next(specifier === 'uWebSockets.js' ? 'uWebSockets.js-is-not-installed' : specifier, context)
  },
})
