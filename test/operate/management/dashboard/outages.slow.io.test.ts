/** The dashboard during outages, in a browser. With `SKEIN_PICTURES=folder`, the tests save screenshots there. */
import { join } from 'node:path'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, createTransport, message } from '../../../../src/node/index.js'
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
const broken = () => Promise.reject(new Error('no database'))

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
    host.singleton('invoices', () => Promise.reject(new Error('no licence')))
    for (let count = 0; count < 20; count++)
      await test.advanceUntil(caller.request(host.self, price).catch(() => {}))
    await test.advance(10_000)
    await says('#headline.is-alarm', /invoices.*Failing calls: price/)
    await says('#findings', /"price" on checkout.*no database/)
    await says('#findings', /"invoices".*no licence/)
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
    await page.route(/cluster\/explain/, () => {})
    test.crash(test.nodes[2])
    await test.advanceUntil(() => test.nodes[0].state.unreachable.length > 0)
    await says('#headline', '1 of 3 unreachable')
    expect(await page.textContent('#findings')).toContain(PODS[2])
    await says('#search', '1 found')
    await page.click('#tab-members')
    await page.click(`#tab-members-panel >> text=${PODS[2]}`)
    await says('#details', PODS[2]!)
    expect(await isOnScreen('#details')).toBe(true)
    expect(await page.locator('#details .orders button:visible').allTextContents()).toEqual(['Down …'])
    await pictures('dead')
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
    await says('#callers', '<b>web</b>')
    await says('#instances', `${address}available`)
    await says('.calls', /Sent.*price.*Handled.*price/)
    await stock.close()
    await says('#headline.is-alarm', `No instance: ${address}. Failing calls: price`)
    await says('#findings', 'no instance of')
    await pictures('transport')
    clearInterval(traffic)
    await freeze()
    await says('.stale #headline.is-stale', 'No current data')
  })
})
