/** The limits, publication and cleanup of member entries. */
import { describe, expect, it, vi } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import { SERVICE_LIMITS } from '../../../src/services/topics/limits.js'
import { MemberEntries } from '../../../src/services/topics/member-entries.js'
import { uidOf } from '../../support/members.js'
import { memberOf, throwing } from '../directory/staged-node.js'
import { stagedServices } from './staged-services.js'

const { entriesMax, entriesBytesMax } = SERVICE_LIMITS
const TOO_MUCH = expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' })

function staged(node = stagedServices('entries/')) {
  const entries = new MemberEntries(node.runtime, node.directory, 'entries/', (value) =>
    typeof value === 'string' ? value : undefined,
  )
  const of = (name: string) => entries.of(name).map(({ member, value }) => `${member.nodeId} ${value}`)
  const written = () => {
    node.clock.runFor(0)
    return node.directory.get('entries/n1')?.value
  }
  return { ...node, entries, of, written }
}

describe('a local entry', () => {
  it('applies at once, is written once per turn, and leaves no record', () => {
    const { entries, of, written, directory, cluster } = staged()
    const put = vi.spyOn(directory, 'put')
    for (const round of [1, 2]) {
      for (const name of 'ab') entries.set(name, 'x')
      expect([of('a'), written()]).toEqual([
        ['n1 x'],
        {
          uid: cluster.self.uid,
          entries: [
            ['a', 'x'],
            ['b', 'x'],
          ],
        },
      ])
      entries.delete('never set')
      written()
      for (const name of 'ab') entries.delete(name)
      expect([of('a'), written(), put.mock.calls.length]).toEqual([[], undefined, round])
    }
  })

  it('counts towards a byte limit until replaced or deleted', () => {
    const { entries, of } = staged()
    const longest = `ü${'x'.repeat(entriesBytesMax - 11)}`
    for (const _ of [1, 2]) {
      expect(() => entries.set('a', `${longest}x`)).toThrow(TOO_MUCH)
      for (const value of [longest, '', longest, longest]) entries.set('a', value)
      expect(() => entries.set('b', '')).toThrow(TOO_MUCH)
      expect(of('b')).toEqual([])
      for (const name of 'aab') entries.delete(name)
    }
  })

  it('can still be changed at the entry limit', ({ onTestFinished }) => {
    Object.assign(SERVICE_LIMITS, { entriesMax: 2 })
    onTestFinished(() => void Object.assign(SERVICE_LIMITS, { entriesMax }))
    const { entries } = staged()
    for (const name of 'aba') entries.set(name, '')
    expect(() => entries.set('c', '')).toThrow(TOO_MUCH)
  })

  it('is republished after a rejoin', () => {
    const { entries, of, written, cluster, clock } = staged()
    cluster.emit('rejoining', cluster.self)
    expect(clock.nextEventMs()).toBeUndefined()
    entries.set('a', 'x')
    written()
    const self = memberOf(1, { uid: uidOf(17) })
    cluster.setState({ self, members: [self] })
    cluster.emit('rejoining', self)
    expect([of('a'), written()]).toMatchObject([['n1 x'], { uid: self.uid }])
  })

  it.each([
    [true, 15, 16],
    [true, 17, 17],
    [false, 15, undefined],
    [false, 16, undefined],
    [false, 17, 17],
  ])('yields only to a later incarnation: has entries %s, against %i', (saysSomething, other, stands) => {
    const { entries, written, says, of } = staged()
    if (saysSomething) entries.set('a', 'x')
    written()
    says(1, { b: 'y' }, uidOf(other))
    expect([of('a').length > 0, of('b')]).toEqual([saysSomething, []])
    expect(written()).toEqual(stands && expect.objectContaining({ uid: uidOf(stands) }))
  })

  it.each([true, false])('is not written after the close; a write was planned: %s', async (wasPlanned) => {
    const { entries, written, close } = staged()
    for (const name of 'ab') entries.set(name, 'x')
    const before = wasPlanned ? undefined : written()
    await close()
    expect(() => entries.set('c', 'x')).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
    entries.delete('a')
    expect(written()).toEqual(before)
  })

  it('is logged where the directory refuses it, unless that is closed', async () => {
    const { entries, written, directory, logger } = staged()
    const err = new InvalidOptionError('key', 'entries/n1', 'room')
    vi.spyOn(directory, 'put').mockImplementationOnce(throwing(err))
    for (const name of 'ab') {
      entries.set(name, 'x')
      written()
      await directory.close()
    }
    expect(logger.error.mock.calls).toEqual([[{ err, key: 'entries/n1' }, expect.any(String)]])
  })
})

describe('a remote entry', () => {
  it('is valid until it changes or its member restarts', () => {
    const node = stagedServices('entries/')
    node.says(3, { a: 'x' })
    const { entries, says, of, cluster, directory } = staged(node)
    says(2, { a: 'y', b: 'y' })
    directory.put('else/n2', 1)
    expect(of('a')).toEqual(['n2 y', 'n3 x'])
    expect(entries.of('a')).toBe(entries.of('a'))
    says(2, { b: 'z' })
    expect([of('a'), of('b')]).toEqual([['n3 x'], ['n2 z']])
    cluster.setState({ members: [memberOf(2), memberOf(3, { uid: uidOf(49) })] })
    expect(of('a')).toEqual([])
    directory.remove('entries/n2')
    expect(entries.of('b')).toBe(entries.of('never set'))
    expect(entries.malformed).toBe(0)
  })

  it('notifies listeners until they unsubscribe', () => {
    const { entries, says } = staged()
    const listener = vi.fn()
    const end = entries.onChange(listener)
    says(2, { a: 'x' })
    end()
    says(2, {})
    expect(listener).toHaveBeenCalledOnce()
  })

  it('is counted if the record or value is malformed', () => {
    const { entries, says, of, directory } = staged()
    const { uid } = memberOf(2)
    const sound = ['a', 'x']
    const lists = [
      1,
      Array(entriesMax + 1).fill(sound),
      ...['ab', ['b'], ['b', 'x', 'x'], [1, 'x'], ['', 'x']].map((wrong) => [sound, wrong]),
    ]
    for (const value of [null, { uid: 'u', entries: [] }, ...lists.map((list) => ({ uid, entries: list }))]) {
      const before = entries.malformed
      says(2, { b: 1, a: 'x' })
      expect([of('a'), of('b')]).toEqual([['n2 x'], []])
      directory.put('entries/n2', value)
      expect([of('a'), entries.malformed - before]).toEqual([[], 2])
    }
    directory.put('entries/n2', { uid, entries: Array(entriesMax).fill(sound) })
    expect(of('a')).toEqual(['n2 x'])
  })

  it.each([
    ['not where another with a record is first', memberOf(2), memberOf(3), false],
    ['where that one is unreachable', memberOf(2, { reachability: 'unreachable' }), memberOf(3), true],
    ['where that one says nothing any more', memberOf(4), memberOf(3), true],
    ['where that one is who goes', memberOf(3), memberOf(3), true],
    ['not where another incarnation goes', memberOf(4), memberOf(3, { uid: uidOf(47) }), false],
  ])("is deleted after its member's removal: %s", (_, first, gone, isTidied) => {
    const { entries, says, cluster, directory } = staged()
    entries.set('a', 'x')
    for (const number of [2, 3, 4]) says(number, { a: 'x' })
    says(4, {})
    cluster.setState({ members: [first, cluster.self] })
    cluster.emit('memberRemoved', { member: gone })
    expect(directory.get('entries/n3') === undefined).toBe(isTidied)
  })
})
