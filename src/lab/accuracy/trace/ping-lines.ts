/**
 * Classifies the lines of `ping` by their structure. iputils translates every word, including `icmp_seq`, but
 * keeps the order of the numbers. `ping-rows.ts` assembles the lines into runs.
 */
import { BadText } from '../../../base/options/text-file.js'
import { isoTimeUs } from './csv-layouts.js'
import { quoted } from './csv-numbers.js'

export type PingLine =
  | { readonly kind: 'title'; readonly address: string; readonly firstSequence: number }
  | PingReply
  /** A timeout or an error. `name` is the label of its number, which may be no sequence number. */
  | { readonly kind: 'unanswered'; readonly name: string; readonly sequence: number }
  | { readonly kind: 'summary'; readonly transmitted: number; readonly received: number }

export interface PingReply {
  readonly kind: 'reply'
  readonly address: string
  /** The address, with the host name if ping printed one. */
  readonly subject: string
  /** The label of the sequence number, such as `icmp_seq`. */
  readonly name: string
  readonly sequence: number
  readonly sentUs: number
  readonly arrivedUs: number
  /** True if the line has no date, so that both times count from midnight. */
  readonly isTimeOfDay: boolean
  /** True if the line ends with a remark in parentheses, as a duplicate does. */
  readonly hasRemark: boolean
}

/** The commands that print timestamps. On macOS, `-D` forbids fragmentation instead. */
export const PING_COMMANDS = 'ping -D on Linux, or ping --apple-time on macOS'

const UNIX_TIME = String.raw`\d+[.,]\d+(?=[\] :])`
const ISO_TIME = String.raw`\d{4}-\d\d-\d\d[T ][\d:]{8}[.,]\d+(?:Z|[+-][\d:]+\d)?`
const TIME_OF_DAY = String.raw`(?:[01]?\d|2[0-3]):[0-5]\d:[0-5]\d[.,]\d+`
/** The time of `-D` or `--apple-time`, or one that a pipe has added. */
const STAMP = new RegExp(String.raw`^\s*\[?(${UNIX_TIME}|${ISO_TIME}|${TIME_OF_DAY})\]?:?\s`)
const IP = String.raw`\d{1,3}(?:\.\d{1,3}){3}|[\da-f]*:[\da-f]*:[\da-f:.]*[\da-f](?:%[\w.-]+)?`
const NAMED_ADDRESS = new RegExp(String.raw`[^\s(]+ ?\((${IP})\)`)
const ADDRESS = new RegExp(`(${IP})`)
const TITLE = /^(?:PING(?:6?|6\(.*-->) (\S+)|\p{Lu}+ (\S+) ?\(\S+\) .*\d\(\d+\))/u
/** BSD and BusyBox count from 0. They put a colon after the address, or an arrow before it. */
const TITLE_FROM_ZERO = /\): \d+ | --> /
/** Size, sender, sequence number, further fields, round trip with its unit, and remarks. */
const REPLY = /^\d+ (.+?)[\s:]+([^\s=:]+) ?=(\d+) (?:.* )?[^\s=]+[=<](\d+(?:[.,]\d+)?) ?[\p{L}\p{M}]+( .*)?$/u
/** Three fields, of which the last has a unit. */
const REPLY_LIKE = /=\d+ .*=\d+ .*[=<][\d.,]+ ?\p{L}/u
const UNANSWERED = /([^\s=(]+)(?: ?=|(?<=icmp_seq) )(\d+)/
/** Transmitted and received packets, and later the loss in percent. */
const SUMMARY = /^\D*(\d+)[^\d,，]*[,，]\D*(\d+)[^\d,，]*[,，].*%/

export function isPingLine(line: string): boolean {
  const text = line.replace(STAMP, '')
  return TITLE.test(text) || (REPLY.test(text) && (REPLY_LIKE.test(text) || text.includes('icmp_seq=')))
}

/** Returns undefined for any other line. Throws `BadText`. */
export function pingLineOf(line: string): PingLine | undefined {
  const [prefix = '', stamp] = STAMP.exec(line) ?? []
  const text = line.slice(prefix.length).trim()
  const reply = REPLY.exec(text)
  if (reply !== null) return replyOf(reply, stamp)
  if (REPLY_LIKE.test(text))
    throw new BadText(
      `cannot parse the ping reply ${quoted(line)}. Use the unchanged output of ${PING_COMMANDS}`,
    )
  const [, target, translatedTarget = target] = TITLE.exec(text) ?? []
  if (translatedTarget !== undefined) {
    const address = addressIn(text.replace(/.* --> /, ''))?.[1] ?? translatedTarget
    return { kind: 'title', address, firstSequence: TITLE_FROM_ZERO.test(text) ? 0 : 1 }
  }
  const [, transmitted, received] = SUMMARY.exec(text) ?? []
  if (received !== undefined)
    return { kind: 'summary', transmitted: Number(transmitted), received: Number(received) }
  // A line that starts with a size is a reply that was cut off.
  const [, name, sequence] = (/^\d+ /.test(text) ? null : UNANSWERED.exec(text)) ?? []
  return name === undefined ? undefined : { kind: 'unanswered', name, sequence: Number(sequence) }
}

function replyOf(match: RegExpExecArray, stamp: string | undefined): PingReply {
  const [, sender = '', name = '', sequence, roundTripMs = '', remark] = match
  if (stamp === undefined)
    throw new BadText(`the ping output has no timestamps with fractions of a second. Run ${PING_COMMANDS}`)
  const isTimeOfDay = stamp.includes(':') && !stamp.includes('-')
  const arrivedUs = stamp.includes('-') ? isoTimeUs(stamp, 'the time') : clockTimeUs(stamp)
  const [subject = sender.split(' ').at(-1)!, address = subject] = addressIn(sender) ?? []
  const sentUs = arrivedUs - Math.round(microseconds(roundTripMs) / 1000)
  const hasRemark = remark !== undefined
  const times = { sentUs, arrivedUs, isTimeOfDay }
  return { kind: 'reply', address, subject, name, sequence: Number(sequence), ...times, hasRemark }
}

/** Converts seconds, which may follow hours and minutes. */
function clockTimeUs(time: string): number {
  return time.split(':').reduce((us, part) => 60 * us + microseconds(part), 0)
}

function addressIn(text: string): RegExpExecArray | null {
  return NAMED_ADDRESS.exec(text) ?? ADDRESS.exec(text)
}

/** Converts seconds digit by digit, because a floating-point Unix time loses precision. */
export function microseconds(seconds: string): number {
  const [whole, fraction = ''] = seconds.split(/[.,]/)
  return Number(whole) * 1e6 + Number(fraction.padEnd(6, '0').slice(0, 6))
}
