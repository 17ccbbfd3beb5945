import net from 'node:net'
import { expect, test } from 'vitest'
import { isIP } from '../../src/base/platform/ip.js'

test('isIP agrees with node:net', () => {
  const parts = ['', '00', '01', '001', '-1', '1e1', '0x1', 'a', ' 1', '1\n', '1.', '1.1', '1000']
  for (let octet = 0; octet < 300; octet++) parts.push(String(octet))
  const hosts = parts.flatMap((part) => [
    part,
    `${part}.2.3.4`,
    `1.${part}.3.4`,
    `1.2.3.${part}`,
    `1.2.${part}`,
  ])
  hosts.push('localhost', '::', '::1', '[::1]', 'fe80::1%eth0', '::ffff:1.2.3.4', '1.2.3.4:5', ':::')
  expect(hosts.filter((host) => isIP(host) !== net.isIP(host))).toEqual([])
})
