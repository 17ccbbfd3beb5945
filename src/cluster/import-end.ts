/** Postpones the messages and alarms of an import, because a state that it writes later would overwrite their effects. */
import type { StoredEntity } from './entity-operator.js'

type Postponed = Pick<StoredEntity, 'id' | 'messages' | 'alarmAtMs'>

/** The size of the lines that one call of `post` gets, unless a single line exceeds it. */
const PAGE_CHARACTERS = 256 * 1024

/**
 * Stands for an alarm until the end of its import. It marks the alarms that no handler has removed, replaced or fired
 * since, so that only those are set, also by a repeated command.
 */
export const POSTPONED_ALARM_MS = Date.UTC(9999, 0)

export class ImportEnd {
  /** By name and id. */
  readonly #lines = new Map<string, Map<string, Postponed>>()

  /** Returns what may be imported now. If an id is repeated, its last line wins. */
  postpone(name: string, line: StoredEntity, withAlarm: boolean): StoredEntity {
    const { id, messages = [] } = line
    const alarmAtMs = withAlarm && line.alarmAtMs !== POSTPONED_ALARM_MS ? line.alarmAtMs : undefined
    const lines = this.#lines.get(name) ?? new Map<string, Postponed>()
    this.#lines.set(name, lines)
    lines.delete(id)
    if (messages.length === 0 && alarmAtMs === undefined) return line
    lines.set(id, { id, messages, alarmAtMs })
    return { ...line, messages: [], ...(alarmAtMs !== undefined && { alarmAtMs: POSTPONED_ALARM_MS }) }
  }

  /**
   * Stores all messages first, so that none that a handler then sends can overtake them. It sends them last, so that
   * their handlers see the alarms.
   */
  async finish(post: (name: string, lines: StoredEntity[]) => Promise<unknown>): Promise<void> {
    const store = ({ id, messages }: Postponed) => (messages!.length > 0 ? { id, messages } : undefined)
    const setAlarm = (line: Postponed) =>
      line.alarmAtMs === undefined ? undefined : { ...line, messages: [] }
    const send = (line: Postponed) => store(line) && { id: line.id, messages: [] }
    for (const step of [store, setAlarm, send])
      for (const [name, lines] of this.#lines) {
        let [page, size]: [StoredEntity[], number] = [[], 0]
        for (const line of Array.from(lines.values(), (one) => step(one))) {
          if (line === undefined) continue
          page.push(line)
          size += JSON.stringify(line).length
          if (size < PAGE_CHARACTERS) continue
          await post(name, page)
          ;[page, size] = [[], 0]
        }
        if (page.length > 0) await post(name, page)
      }
  }
}
