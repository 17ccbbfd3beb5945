/** The contract of every `SnapshotStore`. */
import { describe, expect, test } from 'vitest'
import type { SnapshotOwner, SnapshotStore } from '../../../src/services/snapshots/snapshot-store.js'
import { uidOf } from '../../support/members.js'

export const owner = (nodeId: string, n: number): SnapshotOwner => ({ nodeId, uid: uidOf(n) })
export const bytes = (text: string) => new TextEncoder().encode(text)
export const textOf = (given: Uint8Array | undefined) => given && new TextDecoder().decode(given)

const FENCED = { code: 'ERR_SKEIN_FENCED' }

/** Within a test, each call of `open` returns another store on the same data. */
export function storeContract(name: string, ground: () => Promise<() => Promise<SnapshotStore>>): void {
  describe(name, () => {
    test('returns the newest snapshot with a claim, and continues its versions', async () => {
      const store = await (await ground())()
      const first = await store.claim('job', owner('a', 1))
      expect(first.snapshot).toBeUndefined()
      expect(await first.save(bytes('one'))).toBe(1)
      expect(await first.save(bytes('two'))).toBe(2)
      const second = await store.claim('job', owner('b', 2))
      expect(second.fence).toBeGreaterThan(first.fence)
      expect(second.snapshot).toMatchObject({
        unit: 'job',
        version: 2,
        fence: first.fence,
        owner: owner('a', 1),
      })
      expect(textOf(second.snapshot?.bytes)).toBe('two')
      expect(await second.save(bytes(''))).toBe(3)
      expect((await store.claim('job', owner('b', 3))).snapshot?.bytes).toHaveLength(0)
      expect((await store.claim('another', owner('a', 1))).snapshot).toBeUndefined()
    })

    test('accepts an assigned claim from a node whose clock was set back', async () => {
      const store = await (await ground())()
      await (await store.claim('job', owner('a', 9), 256)).save(bytes('kept'))
      expect(textOf((await store.claim('job', owner('a', 1), 512)).snapshot?.bytes)).toBe('kept')
    })

    test('fences every operation of the previous owner', async () => {
      const store = await (await ground())()
      const stale = await store.claim('job', owner('a', 9))
      await stale.save(bytes('old'))
      const current = await store.claim('job', owner('b', 2))
      await expect(stale.save(bytes('late'))).rejects.toMatchObject(FENCED)
      await expect(stale.discard()).rejects.toMatchObject(FENCED)
      await current.save(bytes('new'))
      expect(textOf((await store.claim('job', owner('c', 3))).snapshot?.bytes)).toBe('new')
    })

    test('refuses an earlier incarnation of the owner, not another node that started earlier', async () => {
      const store = await (await ground())()
      const current = await store.claim('job', owner('a', 5))
      await expect(store.claim('job', owner('a', 4))).rejects.toMatchObject(FENCED)
      expect(await current.save(bytes('kept'))).toBe(1)
      expect((await store.claim('job', owner('b', 4))).snapshot?.version).toBe(1)
    })

    test('lets exactly one of several concurrent claimants write', async () => {
      const open = await ground()
      const stores = [await open(), await open(), await open()]
      const claims = await Promise.all(stores.map((store, i) => store.claim('job', owner(`n${i}`, i + 1))))
      expect(new Set(claims.map(({ fence }) => fence)).size).toBe(claims.length)
      const saved = await Promise.allSettled(claims.map((claim, i) => claim.save(bytes(`${i}`))))
      const last = claims.reduce((best, claim, i) => (claim.fence > claims[best]!.fence ? i : best), 0)
      expect(saved.map(({ status }) => status === 'fulfilled')).toEqual(claims.map((_, i) => i === last))
    })

    test("lets the later of one owner's two concurrent claims win", async () => {
      const store = await (await ground())()
      const [earlier, later] = await Promise.all([1, 2].map(() => store.claim('job', owner('a', 1))))
      expect(later!.fence).toBeGreaterThan(earlier!.fence)
      await expect(earlier!.save(bytes('earlier'))).rejects.toMatchObject(FENCED)
      expect(await later!.save(bytes('later'))).toBe(1)
    })

    test('retains a few snapshots, newest first, and none after a discard', async () => {
      const store = await (await ground())()
      const first = await store.claim('job', owner('a', 1))
      for (const text of ['1', '2', '3', '4']) await first.save(bytes(text))
      const second = await store.claim('job', owner('b', 2))
      for (const text of ['5', '6', '7']) await second.save(bytes(text))
      const history = await store.history('job')
      expect(history.map(({ version }) => version)).toEqual([7, 6, 4])
      expect(history.map((snapshot) => textOf(snapshot.bytes))).toEqual(['7', '6', '4'])
      await second.discard()
      expect(await store.history('job')).toEqual([])
      await expect(first.save(bytes('back'))).rejects.toMatchObject(FENCED)
      // The claim can still save after a discard.
      await second.save(bytes('8'))
      const third = await store.claim('job', owner('c', 3))
      expect(third.fence).toBeGreaterThan(second.fence)
      expect(textOf(third.snapshot?.bytes)).toBe('8')
    })

    test('keeps a save that follows a discard and a repeated claim with the same token', async () => {
      const store = await (await ground())()
      const first = await store.claim('job', owner('a', 1), 5)
      await first.save(bytes('old'))
      await first.discard()
      await (await store.claim('job', owner('a', 1), 5)).save(bytes('new'))
      expect(textOf((await store.claim('job', owner('b', 2))).snapshot?.bytes)).toBe('new')
    })

    test('takes one call of a claim at a time', async () => {
      const store = await (await ground())()
      const claim = await store.claim('job', owner('a', 1))
      const saving = claim.save(bytes('first'))
      await expect(claim.save(bytes('second'))).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
      expect(await saving).toBe(1)
    })

    test('separates units of any name, and rejects invalid names', async () => {
      const store = await (await ground())()
      const names = ['a/b', 'a_b', '../up', 'ü'.repeat(127), 'A_B', ' ']
      for (const name of names) await (await store.claim(name, owner('a', 1))).save(bytes(name))
      for (const name of names)
        expect((await store.history(name)).map((s) => textOf(s.bytes))).toEqual([name])
      for (const name of ['', 'x'.repeat(256), 'a\nb'])
        await expect(store.claim(name, owner('a', 1))).rejects.toMatchObject({
          code: 'ERR_SKEIN_INVALID_OPTION',
        })
    })
  })
}
