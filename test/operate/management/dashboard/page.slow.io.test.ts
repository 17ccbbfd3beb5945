/** The dashboard as an operator gets it: from the management server of a live node, in a browser. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { Membership } from '../../../../src/cluster/membership.js'
import type { ManagementOptions } from '../../../../src/operate/management/options.js'
import { type ManagementServer, openManagement } from '../../../../src/operate/management/server.js'
import { Nodes } from '../../../cluster/support.js'
import { hasChromium, launchChromium, newPage } from '../../../support/browser.js'
import { reserveAddress } from '../../../support/ports.js'
import { testCluster } from '../../../support/test-cluster.js'
import { WAIT_MS } from '../../../support/wait.js'
import { Authority } from '../../../transport/tls-certificates.js'

const FOLDER = fileURLToPath(new URL('../../../../dist/operate/management/dashboard/', import.meta.url))
const TOKEN = 'known-to-the-operator'
/** A nodeId is untrusted input. */
const HOSTILE = '<img src=x onerror=alert(1)>'
const BYTES_MAX = 150_000
const SOON = { timeout: WAIT_MS }

it('stays within its download budget', () => {
  const files = readdirSync(FOLDER, { recursive: true, withFileTypes: true }).filter((file) => file.isFile())
  const own = files.filter(({ name }) => !name.endsWith('.gz'))
  expect(own.map(({ name }) => name).sort()).toEqual([
    'dashboard.css',
    'dashboard.js',
    'dashboard.svg',
    'index.html',
  ])
  const bytes = own.map(({ parentPath, name }) => gzipSync(readFileSync(join(parentPath, name))).length)
  expect(bytes.reduce((sum, each) => sum + each, 0)).toBeLessThan(BYTES_MAX)
})

describe.skipIf(!hasChromium)('the dashboard, in Chromium (skipped where there is none)', () => {
  let browser: Browser
  let nodes: Nodes
  let members: Membership[]
  let server: ManagementServer
  let page: Page
  let complaints: string[]

  /** One cluster for all tests: each leaves it as it was, but for the last. */
  beforeAll(async () => {
    nodes = new Nodes('memory')
    const first = await nodes.join({ nodeId: 'first', roles: ['web'] })
    const others = [{ nodeId: 'second' }, { nodeId: HOSTILE, metadata: { note: HOSTILE } }]
    members = [first, ...(await Promise.all(others.map((options) => nodes.join(options, [first]))))]
    server = await serve((await reserveAddress()).port)
    browser = await launchChromium()
  })

  afterAll(async () => {
    await browser?.close()
    await server?.close()
    await nodes.end()
  })

  /** No test may cause console output or a request to another origin. */
  afterEach(async () => {
    await page.close()
    expect(complaints).toEqual([])
  })

  function serve(port: number, more: ManagementOptions = {}, first = members[0]!): Promise<ManagementServer> {
    const { cluster } = first.state
    const controlled = { name: { cluster, nodeId: 'first' }, cluster: () => first, leave: () => {} }
    const options = { listen: `127.0.0.1:${port}`, token: TOKEN, host: 'http' } as const
    return openManagement(controlled, { ...options, ...more }, { dashboard: FOLDER })
  }

  async function open(options: BrowserContextOptions = {}): Promise<void> {
    complaints = []
    page = await newPage(browser, { viewport: { width: 1300, height: 800 }, ...options })
    page.on('console', (message) => complaints.push(message.text()))
    page.on('pageerror', (error) => complaints.push(String(error)))
    page.on('request', (request) => {
      if (!request.url().startsWith(server.url)) complaints.push(`fetched ${request.url()}`)
    })
    await page.goto(server.url)
    await says('#headline', 'All 3 members up, converged')
  }

  async function says(selector: string, text: string): Promise<void> {
    await page.locator(selector, { hasText: text }).first().waitFor({ timeout: WAIT_MS })
  }

  it('updates live, separates status from reachability, and renders names as text', async () => {
    await open()
    await page.click('#tab-members')
    await says('#tab-members-panel', HOSTILE)
    const last = members[2]!
    nodes.network.cut(last.self.address, 'any')
    await says('#headline', `1 of 3 unreachable`)
    const cells = await page.locator('tbody tr', { hasText: HOSTILE }).locator('td').allTextContents()
    expect(cells.slice(0, 3)).toEqual([HOSTILE, 'up', 'unreachable'])
    expect(await page.locator('#legend button').allTextContents()).toEqual(
      expect.arrayContaining(['up 3', 'unreachable 1']),
    )
    await page.click('#legend >> text=unreachable')
    await says('#details', HOSTILE)
    await says('#details', '(observers: 2)')
    expect(await page.locator('img').count()).toBe(0)
    nodes.network.heal(last.self.address, 'any')
    await says('#headline', 'All 3 members up')
  })

  it.each(['members', 'links'])('selects a row of the %s that are updated during the click', async (tab) => {
    await open()
    await page.click(`#tab-${tab}`)
    const name = page.locator(`#tab-${tab}-panel button`, { hasText: 'second' })
    await name.hover()
    await page.mouse.down()
    // The page has shown one poll by the time that a later one is answered.
    for (let polls = 0; polls < 2; polls++) await page.waitForResponse(/cluster\/explain/, SOON)
    await page.mouse.up()
    expect(await page.locator(`#tab-${tab}-panel .selected button`).allTextContents()).toEqual(['second'])
    expect(await name.and(page.locator(':focus')).count()).toBe(1)
  })

  it('scrolls to the selected member when the table is first shown', async () => {
    await open({ viewport: { width: 1300, height: 400 } })
    await page.focus('#ring')
    await page.keyboard.press('End')
    await page.keyboard.press('Enter')
    await page.click('#tab-members')
    await page.waitForSelector('tr.selected[aria-rowindex="4"]', SOON)
    expect(await page.evaluate('document.querySelector("#tab-members-panel .scroll").scrollTop')).not.toBe(0)
  })

  it('lists events, which can be paused and filtered', async () => {
    await open()
    const lines = () => page.locator('.events li').allTextContents()
    members[1]!.setMetadata({ jobs: '1' })
    await says('.events li', 'second (127.0.0.1')
    members[0]!.broadcast('news', Uint8Array.of(1, 2, 3))
    await says('.events li', 'broadcasts "news", 3 bytes')
    await page.selectOption('.events select', 'broadcast')
    await expect.poll(lines, SOON).toHaveLength(1)
    await page.click('text=Pause')
    members[0]!.broadcast('more', Uint8Array.of(1))
    await says('.events .bar', '1 new')
    expect(await lines()).toHaveLength(1)
    await page.click('text=Resume')
    await expect.poll(lines, SOON).toHaveLength(2)
    await page.fill('.events input[type=search]', 'MORE')
    await expect.poll(lines, SOON).toHaveLength(1)
  })

  it('lists units and locks with their names as text, and filters them', async () => {
    await using run = await testCluster(1, { nodeId: 'first' })
    await run.advanceUntil(run.nodes[0].lock(HOSTILE))
    const carts = run.nodes[0].sharded('carts', { shards: 1, state: {}, handle: () => {} })
    await run.advanceUntil(carts.entity('anna').request(Uint8Array.of(1)))
    const own = await serve(0, {}, run.nodes[0])
    onTestFinished(() => own.close())
    page = await newPage(browser)
    complaints = []
    await page.goto(own.url)
    await page.click('#tab-units')
    await says('.ownership', `${HOSTILE}held by first`)
    await says('.ownership', 'cartsrunning on firstshard 0')
    await page.fill('#tab-units-panel input', 'none')
    await says('.ownership', 'No units or locks found')
  })

  it('supports keyboard navigation', async () => {
    await open({ reducedMotion: 'reduce' })
    const shownMember = () => page.textContent('#ring-member')
    await page.focus('#ring')
    await page.keyboard.press('Home')
    await expect.poll(shownMember, SOON).toMatch(/up/)
    const first = await shownMember()
    await page.keyboard.press('ArrowRight')
    await expect.poll(shownMember, SOON).not.toBe(first)
    await page.keyboard.press('Enter')
    await page.waitForSelector('#details:not([hidden])')
    await page.keyboard.press('Escape')
    await page.waitForSelector('#details', { state: 'hidden' })
    await page.keyboard.press('/')
    await page.keyboard.type('role-of-nobody')
    await says('#search', '0 found')
    await page.fill('#search input', 'web')
    await page.keyboard.press('Enter')
    await says('#details', 'first')
  })

  it('receives events if WebSockets are blocked', async () => {
    page = await newPage(browser)
    complaints = []
    await page.routeWebSocket(/events/, (socket) => socket.close())
    await page.goto(server.url)
    await says('#connection', 'Live')
    members[1]!.setMetadata({ jobs: 'other' })
    await says('.events li', 'changed its metadata')
  })

  it('works if its URL contains credentials', async () => {
    page = await newPage(browser)
    complaints = []
    const asked = page.waitForResponse(/cluster\/explain/, SOON)
    await page.goto(server.url.replace('//', '//operator:word@'))
    expect((await asked).status()).toBe(200)
  })

  it('is light or dark, and fits a small screen', async () => {
    await open({ viewport: { width: 390, height: 800 }, colorScheme: 'dark' })
    const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor')
    expect(await background()).toBe('rgb(14, 17, 21)')
    await page.click('text=Light')
    expect(await background()).toBe('rgb(244, 245, 247)')
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
  })

  it('reports a stale view, and reconnects', async () => {
    await open()
    await server.close()
    await says('#connection', 'retrying in')
    server = await serve(server.port)
    await says('#connection', 'Live')
    await says('.events li', 'Events from that period are missing')
    expect(complaints.every((text) => /connection|Failed to load/i.test(text))).toBe(true)
    complaints = []
  })

  it('streams events over TLS after a login with the read token', async () => {
    const [plain, readToken] = [server, 'known-to-who-may-read']
    server = await serve(0, { readToken, tls: new Authority('ours').issue({ hosts: ['127.0.0.1'] }) })
    try {
      await open({ ignoreHTTPSErrors: true, httpCredentials: { username: 'me', password: readToken } })
      await says('#connection', 'Live')
      await page.goto('about:blank')
    } finally {
      await server.close()
      server = plain
    }
  })

  it('downs a member, given the token', async () => {
    await open()
    await page.fill('#search input', 'second')
    await page.press('#search input', 'Enter')
    await page.click('text=Down …')
    await page.fill('dialog input', 'not the token')
    await page.click('dialog .go')
    await says('dialog', 'rejected this token')
    complaints = complaints.filter((text) => !text.includes('403'))
    await page.fill('dialog input', TOKEN)
    await page.click('dialog .go')
    await page.waitForSelector('dialog', { state: 'detached' })
    await says('#settled', 'second: it was removed after having been down')
  })
})
