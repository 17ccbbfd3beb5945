/** A member with a certificate calls a service without a cluster. */
import { expect, it } from 'vitest'
import { text } from '../../../src/node/index.js'
import { Authority } from '../../transport/tls-certificates.js'
import { CARRIERS, listen, memberWith, patient, transportWith } from './nodes.js'

const hosts = ['127.0.0.1']
const [former, latter] = [new Authority('former'), new Authority('latter')]
const ca = former.pem + latter.pem

it.each(CARRIERS)('its router follows setTls, on %o', async (carrier) => {
  const next = latter.issue({ hosts })
  const member = await memberWith({ ...carrier, tls: { ...next, ca } })
  const service = await transportWith({ ...carrier, listen, tls: { ...former.issue({ hosts }), ca } })
  service.handle('who', (_, { from, certificate }) => `${from.nodeId} ${certificate !== undefined}`)
  const router = member.router(service.address)
  expect(text(await router.request('who', '', patient))).toBe(`${member.self.nodeId} true`)
  member.setTls(next)
  await expect(router.request('who', '', patient)).rejects.toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE' })
})
