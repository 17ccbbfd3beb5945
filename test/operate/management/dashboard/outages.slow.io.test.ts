/** The dashboard during outages, in a browser. With `SKEIN_PICTURES=folder`, the tests save screenshots there. */
import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, createTransport, dispatch, message, on } from '../../../../src/node/index.js'
import type { ManagementOptions } from '../../../../src/operate/management/options.js'
import { serveManagement } from '../../../../src/operate/management/server.js'
import { nodesOf } from '../../../integrations/frameworks/support.js'
import { hasChromium, launchChromium, newPage } from '../../../support/browser.js'

const POD = 'checkout-service-7d9f8b6c5d-'
const PODS = ['x2k4p', 'm9q7z', 'b5w8n'].map((suffix) => POD + suffix)
const PHONE = { width: 390, height: 800 }
const DESKTOP = { width: 1280, height: 800 }
const listen = '127.0.0.1:0'
const price = message<void, number>('price')
const TOKEN = 'known-to-the-operator'
const broken = () => Promise.reject(new Error('no database'))

/** Repeats a step in real time until the test ends, so that the members answer the page's queries. */
function keepDoing(step: () => Promise<unknown>): void {
  let isOver = false
  const loop = async () => {
    for (; !isOver; await pause(50)) await step()
  }
  const ended = loop()
  onTestFinished(() => {
    isOver = true
    return ended
  })
}

describe.skipIf(!hasChromium)('the dashboard during outages (skipped without Chromium)', () => {
  let browser: Browser
  let page: Page
  beforeAll(async () => {
    browser = await launchChromium()
  })
  afterAll(() => browser?.close())

  async function open(
    node: Parameters<typeof serveManagement>[0],
    options: ManagementOptions = {},
    browsing: BrowserContextOptions = {},
  ) {
    const server = await serveManagement(node, { listen, ...options })
    page = await newPage(browser, { viewport: DESKTOP, ...browsing })
    // A request that a test holds back must not time out on a loaded machine.
    await page.addInitScript('AbortSignal.timeout = () => new AbortController().signal')
    const errors: unknown[] = []
    page.on('pageerror', (error) => errors.push(error))
    onTestFinished(async () => {
      await page.close()
      await server.close()
      expect(errors).toEqual([])
    })
    return server.url
  }

  const says = (selector: string, text: string | RegExp) =>
    page.locator(selector, { hasText: text }).first().waitFor()

  async function pictures(name: string): Promise<void> {
    const folder = process.env['SKEIN_PICTURES']
    for (const size of folder === undefined ? [] : [PHONE, DESKTOP]) {
      await page.setViewportSize(size)
      await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))')
      await page.screenshot({ path: join(folder!, `${name}-${size.width}.png`), fullPage: true })
    }
  }

  const pods = () => nodesOf(3, { roles: ['checkout'], each: (index) => ({ nodeId: PODS[index]! }) })
  /** From now on, the node answers no request, and its event stream stays open. */
  const freeze = () => page.route(/\/(cluster|health|transport)/, () => {})
  /** Holds requests back, as a frozen node or a slow proxy does. */
  async function hold(path: RegExp) {
    const gate = new EventEmitter()
    const [first, released] = [once(gate, 'held'), once(gate, 'released')]
    await page.route(path, async (route) => {
      gate.emit('held')
      await released
      await route.continue().catch(() => {})
    })
    return { first, release: () => gate.emit('released') }
  }
  const isOnScreen = async (selector: string) => {
    const { x, y, width, height } = (await page.locator(selector).first().boundingBox())!
    const size = page.viewportSize()!
    return x >= 0 && y >= -1 && x + width <= size.width && y + height <= size.height + 1
  }

  it('lists the failing calls and units of other members, and turns grey when its node freezes', async () => {
    const test = await pods()
    const [serving, host, caller] = test.nodes as [Cluster, Cluster, Cluster]
    const url = await open(serving)
    await page.goto(url)
    await says('#headline.is-calm', 'All 3 members up')
    host.handle(price, broken)
    host.singleton('invoices', { run: () => Promise.reject(new Error('no licence')) })
    for (let count = 0; count < 20; count++)
      await test.advanceUntil(caller.request(host.self, price).catch(() => {}))
    await test.advance(10_000)
    await says('#headline.is-alarm', /^.*Alarm:Failing calls: price. Failing units: invoices$/)
    await says('#findings', /"price" on checkout.*no database/)
    await says('#findings', /"invoices" on checkout.* has been failing for .*no licence/)
    expect(await page.textContent('#findings')).not.toContain('waited')
    await page.click('#tab-members')
    await says('#tab-members-panel', PODS[2]!)
    const cells = page.locator('tbody tr', { hasText: PODS[2]! }).locator('td')
    expect(await cells.evaluateAll((all) => all.some((one) => one.scrollWidth > one.clientWidth))).toBe(false)
    expect(await isOnScreen('#tab-members-panel th:last-child')).toBe(true)
    await pictures('failing')

    await freeze()
    await says('.stale #headline.is-stale', 'No current data')
    await says('#connection', 'the node does not answer')
    await pictures('stale')
  })

  it('shows a dead member at once in the problems and the search, and on the screen of a phone', async () => {
    const test = await pods()
    const url = await open(test.nodes[0], {}, { viewport: PHONE })
    await page.goto(url)
    await says('#headline', 'All 3 members up')
    await page.fill('#search input', 'unreachable')
    await says('#search', '0 found')
    const explanations = await hold(/cluster\/explain/)
    test.crash(test.nodes[2])
    await test.advanceUntil(() => test.nodes[0].state.unreachable.length > 0)
    await says('#headline', '1 of 3 unreachable')
    expect(await page.textContent('#findings')).toContain(PODS[2])
    await says('#search', '1 found')
    await says('.events li', /unreachable, and still members: .*; reported by checkout/)
    await page.fill('#search input', 'reachable')
    await says('#search', '2 found')
    await page.fill('#search input', '')
    // The duration of the problem changes each second, but its button stays.
    const [problem, before] = [await page.$('#findings button'), await page.textContent('#findings')]
    explanations.release()
    await says('#findings', /unreachable for/)
    expect(await page.textContent('#findings')).not.toBe(before)
    expect(await problem!.evaluate((button) => button.isConnected)).toBe(true)
    await page.click('#tab-members')
    await page.click(`#tab-members-panel >> text=${PODS[2]}`)
    await says('#details', PODS[2]!)
    expect(await isOnScreen('#details')).toBe(true)
    expect(await page.locator('#details .orders button:visible').allTextContents()).toEqual(['Down …'])
    await page.setViewportSize(DESKTOP)
    const [facts, down] = await Promise.all(
      ['#facts', 'text=Down …'].map((one) => page.locator(one).boundingBox()),
    )
    expect(down!.y + down!.height).toBeLessThanOrEqual(facts!.y + facts!.height)
    await pictures('dead')
  })

  it('finds an entity of another member, and shows its state only for the token', async () => {
    const test = await pods()
    const add = message<string, void>('add')
    const carts = test.nodes[1].sharded('carts', {
      shards: 4,
      state: { items: [] as string[] },
      handle: dispatch(
        on(add, async (item, { items }) => {
          if (item === 'sold out') throw new Error('no stock')
          if (item === 'slow') await test.sleep(60_000)
          items.push(item)
        }),
      ),
    })
    const put = (id: string, item: string) =>
      test.advanceUntil(
        carts
          .entity(id)
          .request(add, item)
          .catch(() => {}),
      )
    await put('anna', 'teapot')
    for (let count = 0; count < 126; count++)
      await put(count % 21 === 0 ? 'anna' : 'carl', count % 21 === 0 ? 'sold out' : 'cup')
    for (const item of ['slow', 'cup', 'cup', 'cup']) carts.entity('ben').send(add, item)
    await test.advance(7000)
    const url = await open(test.nodes[0], { token: TOKEN })
    keepDoing(() => test.advance(5))
    await page.goto(url)
    await says('#headline.is-warning', 'Failing entities: carts. Hung handlers: carts')
    await page.click('#tab-entities')
    await says(
      '.entities',
      /Longest mailboxescarts: ben.*3 in its mailbox; handling add for.*Most failurescarts: anna/,
    )
    await pictures('entities')
    await page.click('#tab-events')
    await page.fill('#search input', 'anna')
    await says('#search', '1 found')
    await says(
      '.entities',
      new RegExp(`this idcarts: anna.* on ${PODS[1]}0 in its mailbox.*B of state.*Failures: 6.*no stock`),
    )
    await page.click('.entities button')
    await page.fill('dialog input', 'wrong')
    await page.click('dialog .go')
    await says('dialog', 'rejected this token')
    expect(await page.content()).not.toContain('teapot')
    await page.fill('dialog input', TOKEN)
    await page.click('dialog .go')
    await says('dialog pre', 'teapot')
    await pictures('state')
  })

  it('names a type of which 40% fail, and a topic whose subscribers throw', async () => {
    const test = await pods()
    const [serving, host, caller] = test.nodes
    let calls = 0
    host.handle(price, () => (calls++ % 5 < 2 ? broken() : 7))
    for (let count = 0; count < 30; count++)
      await test.advanceUntil(caller.request(host.self, price).catch(() => {}))
    for (const node of [host, caller]) node.topic('news').subscribe(broken)
    await test.advance(3000)
    const url = await open(serving)
    await page.goto(url)
    await says('#headline.is-warning', 'Failing calls: price')
    for (let count = 0; count < 10; count++) {
      serving.topic('news').publish('')
      await test.advance(300)
    }
    await test.advance(3000)
    await says('#headline.is-alarm', 'Failing calls: price, news to its subscribers')
    await says('#findings', /over 5% of the calls of "price".*no database/)
    await pictures('calls')
  })

  it('says that the outcome of a command is unknown until its node answers', async () => {
    const test = await pods()
    const url = await open(test.nodes[0], { token: TOKEN })
    await page.goto(url)
    await says('#headline', 'All 3 members up')
    await page.fill('#search input', PODS[1]!)
    await page.press('#search input', 'Enter')
    await page.click('text=Down …')
    await page.fill('dialog input', TOKEN)
    await page.route(/cluster\/down/, (route) => route.fulfill({ status: 504, body: 'Gateway Timeout' }), {
      times: 1,
    })
    await page.click('dialog .go')
    await says('dialog', /status 504.*the outcome is unknown/)
    const command = await hold(/cluster\/down/)
    await page.click('dialog .go')
    await says('dialog', /sent.*the outcome is unknown/)
    await page.click('dialog >> text="Cancel"')
    await says('#outcome', /sent.*the outcome is unknown/)
    await pictures('unknown')
    command.release()
    await says('#outcome', 'accepted')
  })

  it('states the age of its details while only events arrive, and then shows a hung handler', async () => {
    const test = await pods()
    const url = await open(test.nodes[0])
    await page.goto(url)
    await says('#connection', /^Live; details are \d+ s old/)
    const explanations = await hold(/cluster\/explain/)
    await explanations.first
    test.nodes[1].singleton('poller', { handle: () => test.sleep(60_000) }).send('')
    await test.advance(10_000)
    keepDoing(() => {
      test.nodes[0].setMetadata({ at: String(test.nowMs) })
      return test.advance(5)
    })
    await says('#headline', /converged \(failures as of \d+ s ago\)/)
    await pictures('aged')
    explanations.release()
    await says('#headline', 'Hung handlers: poller')
  })

  it('keeps its login after a wrong management token', async () => {
    const test = await pods()
    const [token, readToken] = ['known-to-the-operator', 'known-to-who-may-read']
    const url = await open(test.nodes[0], { token, readToken })
    // A login in the URL fills the browser's cache once, as a person would.
    await page.goto(url.replace('//', `//me:${readToken}@`))
    await page.goto(url)
    await says('#headline', 'All 3 members up')
    await page.fill('#search input', PODS[1]!)
    await page.press('#search input', 'Enter')
    await page.click('text=Remove gracefully …')
    await page.fill('dialog input', 'wrong')
    await page.click('dialog .go')
    await says('dialog', 'rejected this token')
    const poll = await page.waitForRequest(/cluster\/explain/)
    expect((await poll.response())?.status()).toBe(200)
  })

  it('shows the health, callers, instances and calls of a transport', async () => {
    const stock = await createTransport({ listen, setup: (own) => own.handle(price, () => 7) })
    await using gateway = await createTransport({ listen })
    await using caller = await createTransport({ nodeId: '<b>web</b>' })
    onTestFinished(() => stock.close())
    const address = `127.0.0.1:${stock.address.port}`
    const router = gateway.router([address])
    gateway.handle(price, () => router.request(price))
    const url = await open(gateway)
    const traffic = setInterval(() => caller.request(gateway.address, price).catch(() => {}), 100)
    onTestFinished(() => clearInterval(traffic))
    await page.goto(url)
    await says('#headline.is-calm', 'Ready, with 1 caller and 1 available instance')
    await says('#callers', /<b>web<\/b>(127.0.0.1|localhost)/)
    await says('#instances', `${address}available`)
    await says('.calls', /Sent.*price.*Handled.*price/)
    await stock.close()
    await says('#headline.is-alarm', `No instance: ${address}. Failing calls: price`)
    await says('#findings', 'no instance of')
    await says('.calls code', 'ERR_SKEIN_')
    await pictures('transport')
    clearInterval(traffic)
    await freeze()
    await says('.stale #headline.is-stale', 'No current data')
  })
})
