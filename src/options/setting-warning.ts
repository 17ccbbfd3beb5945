/** Reports a setting that has no effect, or not the intended one. `text` must not contain its value. */
export function warnOfSetting(text: string): void {
  process.emitWarning(text, { type: 'SkeinWarning', code: 'SKEIN_SETTING' })
}
