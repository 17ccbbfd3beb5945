/**
 * Drops what comes to this machine from certain addresses, to or from certain ports, and nothing else: a table of nftables of its own. A shell
 * holds the table, and deletes it when this process has ended, however that was. Linux, and the right to administer the network.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'

export interface PacketRule {
  /** IP addresses. */
  readonly from: readonly string[]
  readonly ports: readonly number[]
  /** Of these packets, by chance; 1 is all. */
  readonly share: number
}

const KEEPER = `trap '' INT TERM HUP; read -r _; nft delete table inet "$1"`

/** Why no packets can be dropped here; undefined when they can. Changes nothing. */
export function noPortFilter(): string | undefined {
  try {
    execFileSync('nft', ['list', 'tables'], { stdio: 'pipe' })
    return undefined
  } catch (error) {
    return `nft cannot be used: ${(error as Error).message.trim().replaceAll('\n', ' ')}`
  }
}

/** As nftables reads it. Throws for what is no address or no port: they come from another machine. */
export function ruleLines({ from, ports, share }: PacketRule): string[] {
  if (!from.every(isIP) || !ports.every(Number.isInteger))
    throw new Error('a rule takes IP addresses and ports')
  const chance = share >= 1 ? '' : ` numgen random mod 10000 < ${Math.round(10_000 * share)}`
  return [...new Set(from)].flatMap((address) =>
    ['sport', 'dport'].map(
      (end) =>
        `${isIP(address) === 6 ? 'ip6' : 'ip'} saddr ${address} tcp ${end} { ${ports.join(', ')} }${chance} drop`,
    ),
  )
}

export class PortFilter {
  readonly #table = `skein_load_${randomBytes(4).toString('hex')}`
  #keeper: ChildProcess | undefined

  /** In place of the rule before. */
  set(rule: PacketRule): void {
    const chain = ['chain input {', 'type filter hook input priority 0', ...ruleLines(rule), '}'].join('\n')
    this.#keeper ??= spawn('/bin/sh', ['-c', KEEPER, 'sh', this.#table], {
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    this.#apply(`table inet ${this.#table} {\n${chain}\n}\n`)
  }

  clear(): void {
    if (this.#keeper === undefined) return
    this.#apply('')
    this.#keeper.kill('SIGKILL')
    this.#keeper = undefined
  }

  #apply(table: string): void {
    const input = `add table inet ${this.#table}\ndelete table inet ${this.#table}\n${table}`
    execFileSync('nft', ['-f', '-'], { input, stdio: ['pipe', 'ignore', 'pipe'] })
  }
}
