/** Facts about the environment on which some tests depend. */
import { existsSync } from 'node:fs'

export const HAS_PROC = existsSync('/proc/self/fd')
/** Linux answers on all of 127.0.0.0/8, and macOS only on 127.0.0.1. */
export const HAS_LOOPBACK_RANGE = process.platform === 'linux'
/** A sanitizer slows a process several times, but reports a fault even if it causes no crash. */
export const IS_SANITIZED = process.env['SKEIN_SANITIZER'] !== undefined
