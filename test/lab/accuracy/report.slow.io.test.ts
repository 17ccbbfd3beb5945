/** Checks the HTML report in a browser, without a network. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { conclusionOf } from '../../../src/lab/accuracy/conclusion/conclusion.js'
import { SkeinProcess } from '../../cli/process.js'
import { hasChromium, launchChromium, layoutFaults, newPage } from '../../support/browser.js'
import { folderForFile } from '../../support/folders.js'
import { RESULTS } from './fixed-results.js'

const BUILT = new URL('../../../dist/lab/accuracy/report/accuracy-report.js', import.meta.url)

const RUN = {
  command: 'skein accuracy --seed </script><b>1',
  startedAt: '2026-01-02T03:04:05.000Z',
  tookMs: 61_000,
  machine: 'a machine',
  notes: ['Nobody was there.'],
}

const CONCLUSION = conclusionOf({ results: RESULTS })!

describe.skipIf(!hasChromium)('the report, in Chromium (skipped where there is none)', () => {
  const folder = folderForFile()
  const file = join(folder, 'report.html')
  let browser: Browser
  let page: Page
  let complaints: string[]

  beforeAll(async () => {
    const { accuracyReport } = (await import(
      BUILT.href
    )) as typeof import('../../../src/lab/accuracy/report/accuracy-report.js')
    writeFileSync(file, accuracyReport({ results: RESULTS, run: RUN, conclusion: CONCLUSION }))
    browser = await launchChromium()
  })

  afterAll(async () => {
    await browser?.close()
  })

  /** No test may cause a console message or a network request. */
  afterEach(async () => {
    await page.close()
    expect(complaints).toEqual([])
  })

  async function open(options: BrowserContextOptions = {}, isFolded = false, path = file): Promise<void> {
    page = await newPage(browser, options)
    complaints = []
    page.on('console', (message) => complaints.push(message.text()))
    page.on('pageerror', (error) => complaints.push(String(error)))
    page.on('request', (request) => {
      if (request.url() !== pathToFileURL(path).href) complaints.push(`fetched ${request.url()}`)
    })
    await page.goto(pathToFileURL(path).href)
    await page.waitForSelector('#picture svg')
    if (isFolded) return
    await page.evaluate("for (const part of document.querySelectorAll('main details')) part.open = true")
    await page.waitForFunction(
      "[...document.querySelectorAll('figure')].every((one) => one.querySelector('svg'))",
    )
  }

  it("labels skein's defaults as the advice for a healthy ping log", async () => {
    const [trace, report] = [join(folder, 'ping.txt'), join(folder, 'ping.html')]
    const reply = (i: number) =>
      `[${1_770_000_000 + i}.000100] 64 bytes from 127.0.0.1: icmp_seq=${i} ttl=64 time=2${i % 7}.1 ms`
    writeFileSync(trace, Array.from({ length: 600 }, (_, i) => reply(i + 1)).join('\n'))
    const flags = ['--trace', trace, '--detectors', 'skein', '--report', report]
    expect(await new SkeinProcess(['accuracy', 'replay', ...flags]).ended).toBe(0)
    await open({ viewport: { width: 390, height: 800 } }, true, report)
    expect(await page.textContent('#conclusion')).toContain("keep skein's defaults")
    expect(await page.textContent('#picture svg')).toMatch(/skein, other thresholds.*recommended defaults/)
    expect(await layoutFaults(page)).toEqual([])
  })

  it.each([1280, 390])(
    'begins with the conclusion and its plot at %i px, and folds the rest',
    async (width) => {
      await open({ viewport: { width, height: 800 } }, true)
      expect(await page.locator('#conclusion p').allTextContents()).toEqual([
        CONCLUSION.question,
        ...CONCLUSION.sentences,
      ])
      const { y, height } = (await page.locator('#conclusion').boundingBox())!
      expect(y + height).toBeLessThan(800)
      expect(await page.textContent('#picture svg')).toMatch(/fixed \(recommended\).*phi-akka/)
      expect(await page.locator('svg:visible').count()).toBe(1)
      expect(await page.evaluate('document.documentElement.scrollHeight')).toBeLessThan(4000)
      expect(await layoutFaults(page)).toEqual([])
    },
  )

  it('has a plot with marks in every figure, and every section', async () => {
    await open()
    const sections = await page.$$eval('section', (all) => all.map(({ id }) => id))
    expect(sections).toEqual([
      'at-rate',
      'mistakes',
      'distrust',
      'detection-times',
      'protocols',
      'starvation',
      'ablation',
      'results',
      'notes',
    ])
    const marks = await page.$$eval('section figure', (figures) =>
      figures.map((figure) => figure.querySelectorAll('.series path, .series circle, rect').length),
    )
    expect(marks.length).toBeGreaterThan(8)
    expect(marks.filter((count) => count === 0)).toEqual([])
    expect(await page.textContent('#run')).toContain(
      'skein accuracy --seed </script><b>1, 2026-01-02, in 61 s',
    )
  })

  it('fits a small screen and switches themes', async () => {
    await open({ viewport: { width: 390, height: 800 }, colorScheme: 'dark' })
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(await page.evaluate('getComputedStyle(document.body).backgroundColor')).toBe('rgb(18, 21, 26)')
    await page.click('#theme >> text=Light')
    expect(await page.evaluate('getComputedStyle(document.body).backgroundColor')).toBe('rgb(255, 255, 255)')
  })

  it('highlights a detector by keyboard and switches cases', async () => {
    await open()
    const opacity = (detector: string): Promise<string> =>
      page.evaluate(`getComputedStyle(document.querySelector('#mistakes .of-${detector}')).opacity`)
    await page.focus('#legend >> text=fixed')
    await page.keyboard.press('Enter')
    expect([await opacity('fixed'), await opacity('phi-akka')]).toEqual(['1', '0.1'])
    const plotOf = (): Promise<string> =>
      page.$eval('#mistakes figure:nth-child(2) svg', (plot) => plot.outerHTML)
    const before = await plotOf()
    await page.selectOption('#mistakes select', { label: 'loss 0.1' })
    expect(await plotOf()).not.toBe(before)
  })

  it('includes only budget runs in the equal-rate comparison', async () => {
    await open()
    const rows = (): Promise<string | null> => page.textContent('#protocols .rankings')
    expect(await rows()).toContain('simulated')
    expect(await rows()).not.toContain('live')
    await page.selectOption('#protocols select', { label: 'published defaults, unequal message rates' })
    expect(await rows()).toContain('live')
  })

  it('sorts and filters the table', async () => {
    await open()
    const cells = (column: number): Promise<string[]> =>
      page.$$eval(`#results td:nth-child(${column})`, (all) =>
        all.map(({ textContent }) => textContent ?? ''),
      )
    const defaults = RESULTS.filter(({ isDefault }) => isDefault === true).length
    expect(await cells(1)).toHaveLength(defaults)
    await page.check('#all-settings')
    expect(await cells(1)).toHaveLength(RESULTS.length)
    await page.fill('#search', 's0 phi')
    expect(new Set(await cells(3))).toEqual(new Set(['phi-akka']))
    await page.click('#results >> text=False positives/day')
    expect(await cells(11)).toEqual(['< 0.3', '1', '10', '100', '1,000'])
    await page.click('#results >> text=False positives/day')
    expect(await cells(11)).toEqual(['1,000', '100', '10', '1', '< 0.3'])
  })
})
