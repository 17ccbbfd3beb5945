// Runs a store into each of the given faults of `volume.c`, and prints each one that the store has survived.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { STORAGE_LIMITS } from '../../../../dist/services/storage/limits.js'
import { openStorage } from '../../../../dist/services/storage/open-storage.js'

const { VOLUME } = process.env
const { faults, limits, isAtStart } = JSON.parse(process.argv[2])
const [KIB, ROUNDS_MAX] = [1024, 200]
const SMALL = {
  logBytes: 256 * KIB,
  sampleBytes: KIB,
  reclaimWindowBytes: 256 * KIB,
  reclaimBytes: 384 * KIB,
}
Object.assign(STORAGE_LIMITS, SMALL, limits)

const hasFired = () => existsSync(join(VOLUME, 'fired'))
const repairDisk = () => rmSync(join(VOLUME, 'fired'))

function arm(fault) {
  writeFileSync(join(VOLUME, 'draft'), fault)
  renameSync(join(VOLUME, 'draft'), join(VOLUME, 'armed'))
}

/** A store, and the content that its acknowledged writes have given it. */
class Client {
  expected = new Map()
  setAside = []
  refusals = 0
  #next = 0

  constructor(folder) {
    this.folder = folder
  }

  async open() {
    this.storage = await openStorage(
      this.folder,
      ({ fault, setAside }) => setAside && this.setAside.push(fault),
    )
    return this
  }

  async write(changes) {
    const isStored = await this.storage
      .part('p')
      .write(changes)
      .then(() => true, refused)
    if (!isStored) this.refusals += 1
    for (const { key, value } of isStored ? changes : [])
      if (value === undefined) this.expected.delete(key)
      else this.expected.set(key, value)
    return isStored
  }

  /** Adds 64 KiB under rising keys. LevelDB has no reason of its own to merge such tables. */
  add() {
    const change = () => ({
      key: `${++this.#next}`.padStart(6, '0'),
      value: Buffer.alloc(16 * KIB, this.#next),
    })
    return this.write(Array.from({ length: 4 }, change))
  }

  async fill() {
    for (let i = 0; i < 12; i += 1) await this.add()
  }

  deleteMost() {
    const keys = [...this.expected.keys()].filter((_, i) => i % 4 > 0)
    return this.write(keys.map((key) => ({ key, value: undefined })))
  }

  async check() {
    const keys = []
    for await (const [key, value] of this.storage.part('p').entries()) {
      assert.ok(this.expected.get(key)?.equals(value), `${key} has a value that was refused or deleted`)
      keys.push(key)
    }
    assert.deepEqual(keys, [...this.expected.keys()])
  }
}

function refused(error) {
  assert.equal(error.code, 'ERR_SKEIN_STORAGE')
  return false
}

async function failWhileRunning(client, neighbour, fault) {
  await client.fill()
  arm(fault)
  for (let round = 0; !hasFired(); round += 1) {
    assert.ok(round < ROUNDS_MAX, 'the fault never fired')
    await Promise.all([client.deleteMost(), neighbour.deleteMost()])
    for (let i = 0; i < 24 && !hasFired(); i += 1) await Promise.all([client.add(), i % 2 && neighbour.add()])
  }
  for (let i = 0; i < 3; i += 1) await client.add()
  repairDisk()
}

async function failAtStart(client, fault) {
  STORAGE_LIMITS.reclaimBytes = Number.POSITIVE_INFINITY
  await client.fill()
  await client.deleteMost()
  await client.storage.close()
  STORAGE_LIMITS.reclaimBytes = SMALL.reclaimBytes
  arm(fault)
  const hasStarted = await client.open().catch(refused)
  assert.ok(hasFired(), 'the fault never fired')
  repairDisk()
  if (!hasStarted) await client.open()
}

// All stores of a process share LevelDB's one background thread.
const neighbour = await new Client(join(VOLUME, 'healthy')).open()
for (const fault of faults) {
  const client = await new Client(join(mkdtempSync(join(VOLUME, 'run-')), 'faulty')).open()
  await (isAtStart ? failAtStart(client, fault) : failWhileRunning(client, neighbour, fault))
  // LevelDB reports the failure of a background step at a later write.
  const { refusals } = client
  await client.fill()
  assert.ok(client.refusals <= refusals + 1, 'the store has not recovered')
  await client.check()
  await client.storage.close()
  await (await client.open()).check()
  // LevelDB repeats that flush after half a record, which looks like damage. The recovery keeps every write.
  if (!fault.startsWith('flush-in-merge write MANIFEST')) assert.deepEqual(client.setAside, [])
  await client.storage.close()
  rmSync(client.folder, { recursive: true })
  console.log(fault)
}
await neighbour.check()
assert.equal(neighbour.refusals, 0)
await neighbour.storage.close()
