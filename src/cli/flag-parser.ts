/** Adapts the library's setting parsers to commander, which adds the flag's name to the error. */
import { InvalidArgumentError } from 'commander'
import { isSkeinError } from '../base/errors.js'
import { BadSetting } from '../node/settings/bad-setting.js'

export function flagParser<T>(parse: (text: string, before?: T) => T): (text: string, before?: T) => T {
  return (text, before) => {
    try {
      return parse(text, before)
    } catch (error) {
      throw error instanceof BadSetting || isSkeinError(error)
        ? new InvalidArgumentError(error.message)
        : error
    }
  }
}
