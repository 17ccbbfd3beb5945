/** Checks the load report in a browser: the verdict comes first and tables fit the page. */
import { expect, it } from 'vitest'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { hasChromium, launchChromium, layoutFaults, newPage } from '../../support/browser.js'
import { CUT, measured, result } from './results.js'

const BUILT = new URL('../../../dist/lab/load/report/load-report.js', import.meta.url)

it.skipIf(!hasChromium)(
  'leads with the verdict, and shows all of each table',
  async () => {
    const { loadReport } = (await import(
      BUILT.href
    )) as typeof import('../../../src/lab/load/report/load-report.js')
    const verdicts = [
      { limit: 'partition.downed==0', scenario: CUT.line.scenario, size: 8, value: 2, holds: false },
    ]
    const cut = { kind: 'cut', fromMs: 0, untilMs: 900, nodes: ['node-6', 'node-7'], count: 0 } as const
    // Before the leave, the nodes see more members than the scenario ends with.
    const left = result({ scenario: 'leave:5', nodes: 3 }, { size: 8 })
    const data = measured([left, { ...CUT, timeline: { ...CUT.timeline, events: [cut] } }], { verdicts })
    const browser = await launchChromium()
    try {
      const page = await newPage(browser, { viewport: { width: 1400, height: 900 } })
      const errors: Error[] = []
      page.on('pageerror', (error) => errors.push(error))
      await page.setContent(loadReport({ ...data, summary: summaryOf(data) }))
      await page.locator('#users svg').first().waitFor()
      expect(await page.textContent('#verdict')).toBe(
        'Failed: 1 of 1 limit check failed; 20 of 20,000 calls failed.',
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
    } finally {
      await browser.close()
    }
  },
  180_000,
)
