// The baseline of net.mjs over node:tls, with mutual TLS 1.3. It uses skein's cipher, which is faster than
// the default of Node.js.
import { once } from 'node:events'
import { connect as connectTls, createServer } from 'node:tls'
import { certificates, missingCertificates } from '../certificates.mjs'
import { answerOn, clientOn, dialOptions, FrameReader, listening } from './net.mjs'

export { modes } from './net.mjs'
export const name = 'tls'
export const missing = missingCertificates

const secure = () => ({ ...certificates(), minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' })

export function serve(handlers) {
  const server = createServer({ ...secure(), requestCert: true, noDelay: true }, (socket) => {
    const reader = new FrameReader()
    if (handlers.mode === 'onread') readInto(socket, reader.options().onread)
    answerOn(socket, reader, handlers)
  })
  return listening(server)
}

export async function connect(address, { mode }) {
  const reader = new FrameReader()
  const socket = connectTls({ ...dialOptions(address, reader, mode), ...secure() })
  await once(socket, 'secureConnect')
  // `tls.connect` does not pass the option on.
  socket.setNoDelay(true)
  return clientOn(socket, reader, mode)
}

/** Node has no `onread` for accepted sockets; this sets what the option would. */
function readInto(socket, { buffer, callback }) {
  const field = (name) => Object.getOwnPropertySymbols(socket).find(({ description }) => description === name)
  socket[field('kBuffer')] = buffer
  socket[field('kBufferCb')] = callback
  socket._handle.useUserBuffer(buffer)
}
