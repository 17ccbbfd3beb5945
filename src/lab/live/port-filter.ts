/**
 * Drops inbound packets by source address and port, using a private nftables table. A watchdog shell deletes
 * the table when this process exits. Requires Linux and CAP_NET_ADMIN.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'

export interface PacketRule {
  /** IP addresses. */
  readonly from: readonly string[]
  readonly ports: readonly number[]
  /** Drop probability, from 0 to 1. */
  readonly share: number
}

const WATCHDOG = `trap '' INT TERM HUP; read -r _; nft delete table inet "$1"`

/** Returns why nftables is unavailable, or undefined if it is available. Changes nothing. */
export function noPortFilter(): string | undefined {
  try {
    execFileSync('nft', ['list', 'tables'], { stdio: 'pipe' })
    return undefined
  } catch (error) {
    return `nft cannot be used: ${(error as Error).message.trim().replaceAll('\n', ' ')}`
  }
}

/** Formats nftables rules. Validates addresses and ports, because they come from another machine. */
export function ruleLines({ from, ports, share }: PacketRule): string[] {
  if (!from.every(isIP) || !ports.every(Number.isInteger))
    throw new Error('a packet rule requires IP addresses and integer ports')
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
  #watchdog: ChildProcess | undefined

  /** Replaces the current rule. */
  set(rule: PacketRule): void {
    const chain = ['chain input {', 'type filter hook input priority 0', ...ruleLines(rule), '}'].join('\n')
    this.#watchdog ??= spawn('/bin/sh', ['-c', WATCHDOG, 'sh', this.#table], {
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    this.#apply(`table inet ${this.#table} {\n${chain}\n}\n`)
  }

  clear(): void {
    if (this.#watchdog === undefined) return
    this.#apply('')
    this.#watchdog.kill('SIGKILL')
    this.#watchdog = undefined
  }

  #apply(table: string): void {
    // Adding the table first lets the deletion succeed whether or not it exists.
    const input = `add table inet ${this.#table}\ndelete table inet ${this.#table}\n${table}`
    execFileSync('nft', ['-f', '-'], { input, stdio: ['pipe', 'ignore', 'pipe'] })
  }
}
