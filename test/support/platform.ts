/** What some tests need, and macOS lacks. */
import { existsSync } from 'node:fs'

export const HAS_PROC = existsSync('/proc/self/fd')
/** Linux answers on all of 127.0.0.0/8, and macOS only on 127.0.0.1. */
export const HAS_LOOPBACK_RANGE = process.platform === 'linux'
