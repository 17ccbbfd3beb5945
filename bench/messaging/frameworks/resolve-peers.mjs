// NestJS is a package of the checkout, and the client of Redis that it imports one of bench/package.json.
export function resolve(specifier, context, next) {
  return next(specifier, specifier === 'ioredis' ? { ...context, parentURL: import.meta.url } : context)
}
