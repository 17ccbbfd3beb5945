/** Recognises IP literals. Only a possible IPv6 address loads `node:net`, whose pattern for it is slow to compile. */

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/

/** Like `isIP` of `node:net`: returns 4, 6, or 0 for any other text. */
export function isIP(host: string): number {
  if (IPV4.test(host)) return 4
  return /:/.test(host) ? process.getBuiltinModule('node:net').isIP(host) : 0
}
