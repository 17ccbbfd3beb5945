/**
 * The wire format of a moleculer packet: its command, the sender's CPU load and nodeID, and the serialized
 * data.
 */

/** The index is the wire value, so append only. */
const COMMANDS = ['EVENT', 'REQ', 'RES', 'DISCOVER', 'INFO', 'DISCONNECT', 'HEARTBEAT', 'PING', 'PONG']
const HEAD_BYTES = 3

export interface BrokerFrame {
  readonly command: string
  /** CPU load in percent. */
  readonly cpu: number
  readonly nodeID: string
  readonly data: Buffer
}

export function encodeBrokerFrame(command: string, cpu: number, nodeID: Buffer, data: Buffer): Buffer {
  const number = COMMANDS.indexOf(command)
  if (number < 0) throw new RangeError(`moleculer has no packet ${JSON.stringify(command)}; nothing was sent`)
  const frame = Buffer.allocUnsafe(HEAD_BYTES + nodeID.length + data.length)
  frame[0] = number
  frame[1] = cpu
  frame[2] = nodeID.length
  frame.set(nodeID, HEAD_BYTES)
  frame.set(data, HEAD_BYTES + nodeID.length)
  return frame
}

/** Decodes a copy of `bytes`, because serializers and middlewares retain their input. */
export function decodeBrokerFrame(bytes: Uint8Array): BrokerFrame {
  const frame = Buffer.from(bytes)
  const command = COMMANDS[frame[0]!]
  const dataAt = HEAD_BYTES + frame[2]!
  if (command === undefined || !(dataAt <= frame.length))
    throw new RangeError('ignored a message that is not a moleculer packet')
  const nodeID = frame.toString('utf8', HEAD_BYTES, dataAt)
  return { command, cpu: frame[1]!, nodeID, data: frame.subarray(dataAt) }
}
