import { warnProcess } from './log-boundary.js'

/** Reports a setting that has no effect, or not the intended one. `text` must not contain its value. */
export function warnOfSetting(text: string): void {
  warnProcess(text, 'SKEIN_SETTING')
}
