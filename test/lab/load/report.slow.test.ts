/** Checks the load report in a browser: the verdict comes first and tables fit the page. */
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { painter } from '../../../src/cli/style.js'
import { resultLines } from '../../../src/lab/commands/load/result-lines.js'
import type { Measured } from '../../../src/lab/load/report/report-data.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { hasChromium, launchChromium, layoutFaults, newPage } from '../../support/browser.js'
import { CUT, measured, result } from './results.js'

const BUILT = new URL('../../../dist/lab/load/report/load-report.js', import.meta.url)

describe.skipIf(!hasChromium)('the load report', { timeout: 180_000 }, () => {
  let browser: Browser
  const errors: Error[] = []
  beforeAll(async () => {
    browser = await launchChromium()
  })
  afterAll(() => browser?.close())

  async function open(data: Measured): Promise<Page> {
    const { loadReport } = (await import(
      BUILT.href
    )) as typeof import('../../../src/lab/load/report/load-report.js')
    const page = await newPage(browser, { viewport: { width: 1400, height: 900 } })
    page.on('pageerror', (error) => errors.push(error))
    await page.setContent(loadReport({ ...data, summary: summaryOf(data) }))
    await page.locator('#agreement svg').first().waitFor()
    return page
  }

  it('leads with the verdict, and shows all of each table', async () => {
    const verdicts = [
      { limit: 'partition.downed==0', scenario: CUT.line.scenario, size: 8, value: 2, holds: false },
    ]
    const cut = { kind: 'cut', fromMs: 0, untilMs: 900, nodes: ['node-6', 'node-7'], count: 0 } as const
    // Before the leave, the nodes see more members than the scenario ends with.
    const left = result({ scenario: 'leave:5', nodes: 3 }, { size: 8 })
    const page = await open(
      measured([left, { ...CUT, timeline: { ...CUT.timeline, events: [cut] } }], { verdicts }),
    )
    await page.locator('#users svg').first().waitFor()
    expect(await page.textContent('#verdict')).toBe(
      'Failed: partition.downed==0 was not met in partition:6|2:30s (2); 1 of 1 limit check failed; 20 of 20,000 calls failed.',
    )
    const { y, height } = (await page.locator('#answers').boundingBox())!
    expect(y + height).toBeLessThan(900)
    expect(await page.textContent('#answers:has(+ #timeline) > :last-child')).toContain('Impact on calls')
    expect(await page.textContent('#timeline + .cards')).toContain('Cost per node')
    expect(await page.textContent('#users')).toContain('20 <b>ERR_SKEIN_UNREACHABLE')
    expect(await page.textContent('#downed')).toContain('node-6, node-7')
    expect(await page.textContent('#work')).toMatch(/1\.25.*2,000\sreachability/s)
    for (const part of ['#story', '#timeline', '#sizes .keys >> nth=1'])
      expect(await page.textContent(part)).toContain('node-6, node-7 were cut off')
    const [dot, plot] = await Promise.all(
      ['circle', 'svg'].map((part) => page.locator(`#sizes ${part}`).first().boundingBox()),
    )
    expect(dot!.y).toBeGreaterThan(plot!.y)
    for (const width of [1400, 800, 390]) {
      await page.setViewportSize({ width, height: 900 })
      await page.waitForFunction(
        "[...document.querySelectorAll('figure svg')].every((plot) => Math.abs(plot.getAttribute('width') - plot.parentElement.clientWidth) < 8)",
      )
      expect(await layoutFaults(page), `at ${width} px`).toEqual([])
    }
    expect(errors).toEqual([])
  })

  it('draws only the convergence and the detection that happened', async () => {
    const killed = { kind: 'killed', fromMs: 0, untilMs: 0, nodes: ['node-30'], count: 0 } as const
    const agreedMs = Array.from({ length: 17 }, (_, i) => 10 * i)
    const timeline = { ...CUT.timeline, events: [killed] }
    const line = { scenario: 'crash:1', nodes: 31, ok: false, lastMs: null }
    const page = await open(
      measured([result(line, { agreedMs, unconverged: 13, timeline, isTimedOut: true })]),
    )
    const [curve, grid] = await Promise.all(
      ['line', 'y-grid'].map((mark) =>
        page
          .locator(`#agreement [aria-label="${mark}"]`)
          .evaluate((one) => (one as unknown as { getBBox(): { height: number } }).getBBox().height),
      ),
    )
    expect(curve! / grid!).toBeCloseTo(17 / 30)
    expect(await page.textContent('#agreement')).toContain('17 of 30 nodes converged')
    expect(await page.textContent('#sizes .keys')).toBe('node-30 was killed')
    expect(await page.textContent('#timeline .missed')).toBe('1.0 snot every node detected the failure')
  })

  it('rounds as the terminal does', async () => {
    const one = result({ lastMs: 1987, views: 1234, cpuMsPerNodeSecond: 12.34, loopLagP99Ms: 1456 })
    const cells = await (await open(measured([one]))).locator('#results td').allTextContents()
    for (const figure of ['1.99 s', '1,234', '12.3', '2,048', '1.46 s']) {
      expect(cells).toContain(figure)
      expect(resultLines(one, painter(false), false).join(' ')).toMatch(new RegExp(` ${figure} `))
    }
  })
})
