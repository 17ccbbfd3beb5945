// A resolve hook that lets NestJS, installed at the root, import ioredis from bench/node_modules.
export function resolve(specifier, context, next) {
  return next(specifier, specifier === 'ioredis' ? { ...context, parentURL: import.meta.url } : context)
}
