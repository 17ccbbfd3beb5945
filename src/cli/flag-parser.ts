/** Adapts the library's setting parsers to commander, which adds the flag's name to the error. */
import { InvalidArgumentError } from 'commander'
import { isSkeinError } from '../errors.js'
import { BadSetting } from '../node/settings/bad-setting.js'

export function flagParser<T>(parse: (text: string) => T): (text: string) => T {
  return (text) => {
    try {
      return parse(text)
    } catch (error) {
      throw error instanceof BadSetting || isSkeinError(error)
        ? new InvalidArgumentError(error.message)
        : error
    }
  }
}
