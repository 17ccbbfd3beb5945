/** A rolling update under load, with the hooks and probes of the manifest. */
import { expect, onTestFinished, test } from 'vitest'
import { KubernetesApi } from '../../discovery/kubernetes-api.js'
import { Authority } from '../../transport/tls-certificates.js'
import { type Manifest, one } from './manifests.js'
import { StatefulSet } from './stateful-set.js'

const tls = new Authority('kubernetes').issue({ hosts: ['127.0.0.1'] })
const { replicas, template } = one('StatefulSet').spec
const [container] = template.spec.containers

async function running(changed: Manifest = {}): Promise<StatefulSet> {
  const api = await KubernetesApi.start(tls)
  const set = new StatefulSet(api, { ...container, ...changed }, replicas)
  onTestFinished(async () => {
    await set.end()
    api.close()
  })
  await set.start()
  return set
}

test('a rollout loses no request, and every node leaves', async () => {
  const set = await running()
  for (let ordinal = replicas - 1; ordinal >= 0; ordinal--) await set.replace(ordinal)
  expect(set.lost).toEqual(new Map())
  expect(set.answered).toBeGreaterThan(50)
  expect(set.ends).toEqual(Array(replicas).fill('left'))
})

test.each([
  ['lifecycle', 'no connection'],
  ['readinessProbe', 'Error: no member yet'],
])('without %s, requests fail: %s', async (part, fault) => {
  const set = await running({ [part]: undefined })
  await set.replace(replicas - 1)
  expect([...set.lost.keys()]).toContain(fault)
})
