/** A DNS server on loopback, over UDP and TCP on one port. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import packet, { type Answer, type Question } from 'dns-packet'

const RESPONSE_CODE = { ok: 0, serverFailure: 2, noSuchName: 3, refused: 5 } as const

export interface Reply {
  readonly code?: keyof typeof RESPONSE_CODE
  readonly answers?: Answer[]
  /** Sets the truncation flag over UDP, and sends the full response over TCP. */
  readonly truncated?: boolean
  /** Invalid bytes to send after the header. */
  readonly garbage?: string
}

/** Return undefined to send no response. */
export type Respond = (question: Question, transport: 'udp' | 'tcp') => Reply | undefined

export class NameServer {
  respond: Respond = () => ({})
  readonly questions: string[] = []
  readonly #udp: Socket
  readonly #tcp: Server

  private constructor(udp: Socket, tcp: Server) {
    this.#udp = udp
    this.#tcp = tcp
    udp.on('message', (message, from) => {
      const answer = this.#answer(message, 'udp')
      if (answer !== undefined) udp.send(answer, from.port, from.address)
    })
    tcp.on('connection', (socket) => {
      let received = Buffer.alloc(0)
      socket.on('error', () => {})
      socket.on('data', (chunk) => {
        received = Buffer.concat([received, chunk])
        if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return
        const answer = this.#answer(received.subarray(2), 'tcp')
        if (answer === undefined) return
        const length = Buffer.alloc(2)
        length.writeUInt16BE(answer.length)
        socket.end(Buffer.concat([length, answer]))
      })
    })
  }

  /** Binds TCP first. The same port is almost always free for UDP. */
  static async start(): Promise<NameServer> {
    for (;;) {
      const tcp = createServer().listen(0, '127.0.0.1')
      await once(tcp, 'listening')
      const udp = createSocket('udp4')
      udp.bind((tcp.address() as AddressInfo).port, '127.0.0.1')
      try {
        await once(udp, 'listening')
        return new NameServer(udp, tcp)
      } catch {
        tcp.close()
      }
    }
  }

  get address(): string {
    return `127.0.0.1:${this.#udp.address().port}`
  }

  close(): void {
    this.#udp.close()
    this.#tcp.close()
  }

  #answer(message: Buffer, transport: 'udp' | 'tcp'): Buffer | undefined {
    const { id, questions = [] } = packet.decode(message)
    const [question] = questions as [Question]
    this.questions.push(`${question.type} ${question.name} ${transport}`)
    const reply = this.respond(question, transport)
    if (reply === undefined) return undefined
    const cut = reply.truncated === true && transport === 'udp'
    const flags = RESPONSE_CODE[reply.code ?? 'ok'] | (cut ? packet.TRUNCATED_RESPONSE : 0)
    const answers = cut ? [] : (reply.answers ?? [])
    const encoded = packet.encode({ type: 'response', id: id ?? 0, flags, questions, answers })
    if (reply.garbage === undefined) return encoded
    return Buffer.concat([encoded.subarray(0, 12), Buffer.from(reply.garbage)])
  }
}
