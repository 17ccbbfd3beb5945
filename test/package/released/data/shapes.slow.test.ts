/** Typed states of every shape open with the values that a release has stored. Never edit a `.jsonl` file. */
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import type { StoredEntity } from '../../../../src/cluster/entity-operator.js'
import * as skein from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { declareShapes } from './shapes.js'

test.each(['0.8.0', '0.9.0'])('the states of %s open unchanged, also after a save', async (release) => {
  const lines = readFileSync(new URL(`shapes-${release}.jsonl`, import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const stored = new Map<string, StoredEntity>(lines.map((line) => JSON.parse(line)))
  const cluster = await testCluster({ nodes: 1, logger: { debug() {}, info() {}, warn() {}, error() {} } })
  onTestFinished(() => cluster.close())
  const [node] = cluster.nodes
  for (const { name, expected, visit } of declareShapes(skein, node, 2)) {
    const entities = node.operator.entities(name)
    let entity = stored.get(name)
    for (const _ of [1, 2]) {
      await cluster.advanceUntil(entities.import([entity!]))
      expect(await cluster.advanceUntil(visit()), name).toEqual(expected)
      entity = await cluster.advanceUntil(entities.show('a'))
    }
  }
})
