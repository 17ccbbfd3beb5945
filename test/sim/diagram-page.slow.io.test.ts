/** Opens a simulator diagram in a browser. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'
import { diagramOf } from '../../src/lab/sim/diagram/diagram.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { hasChromium, launchChromium, layoutFaults, newPage } from '../support/browser.js'
import { folderForTest } from '../support/folders.js'

const FAULTS = [
  { kind: 'cut', atMs: 15_000, forMs: 20_000, nodes: [4, 5] },
  { kind: 'pause', atMs: 36_000, forMs: 1000, nodes: [3] },
  { kind: 'leave', atMs: 38_000, nodes: [2] },
]

/** The smallest font on the screen in pixels, the end of the content, and the marks that the legend lacks. */
const MEASURE = `(() => {
  const shown = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.getBoundingClientRect().height > 0)
  const texts = shown('text')
  const sizeOf = (text) => parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().a * visualViewport.scale
  const classes = (selector) => shown(selector).map((one) => one.classList[0])
  const explained = [...classes('g[transform] > [class]'), 'grid', 'tick', 'paper', 'process']
  return {
    fontMin: Math.min(...texts.map(sizeOf)),
    isCutOff: texts.at(-1).getBoundingClientRect().bottom > document.documentElement.getBoundingClientRect().bottom,
    unexplained: classes('svg svg > [class]:not(text)').filter((name) => !explained.includes(name)),
  }
})()`

it.skipIf(!hasChromium)(
  'is legible on a desktop and on a phone, with a key for each mark',
  async () => {
    const file = join(folderForTest(), 'run.svg')
    writeFileSync(
      file,
      await diagramOf(readPlan(JSON.stringify({ seed: 1, nodes: 5, faults: FAULTS, faultsMs: 40_000 }))),
    )
    const browser = await launchChromium()
    try {
      for (const [width, isMobile] of [
        [1280, false],
        [390, false],
        [390, true],
      ] as const) {
        const page = await newPage(browser, { viewport: { width, height: 800 }, isMobile })
        await page.goto(pathToFileURL(file).href)
        const { fontMin, ...faults } = await page.evaluate<{ fontMin: number }>(MEASURE)
        expect(fontMin, `at ${width} px`).toBeGreaterThan(9.5)
        expect(faults).toEqual({ isCutOff: false, unexplained: [] })
        expect(await layoutFaults(page)).toEqual([])
      }
    } finally {
      await browser.close()
    }
  },
  180_000,
)
