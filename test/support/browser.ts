/** Opens pages in the machine's Chromium. */
import { existsSync } from 'node:fs'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'

const executablePath = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find(
  existsSync,
)

export const hasChromium = executablePath !== undefined

export const launchChromium = (): Promise<Browser> =>
  chromium.launch({ executablePath: executablePath!, timeout: 0 })

/** Only the test's own timeout applies: on a loaded machine, a first page can exceed Playwright's 30 s. */
export async function newPage(browser: Browser, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage(options)
  page.setDefaultTimeout(0)
  return page
}

/** Lists the visible tables and labels of plots that are cut off, and the labels that overlap. */
export function layoutFaults(page: Page): Promise<string[]> {
  return page.evaluate(`(() => {
    const shown = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility())
    const faults = shown('.scroll').filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.ariaLabel)
    const labels = shown('svg text').filter((text) => text.textContent !== '')
    const boxes = labels.map((text) => text.getBoundingClientRect())
    for (const [i, a] of boxes.entries()) {
      if (a.left < 0 || a.right > innerWidth) faults.push(labels[i].textContent)
      // The box of a text is higher than its letters.
      const inset = a.height / 4
      for (const [j, b] of boxes.slice(0, i).entries())
        if (a.left < b.right && b.left < a.right && a.top + inset < b.bottom && b.top < a.bottom - inset)
          faults.push(labels[i].textContent + ' over ' + labels[j].textContent)
    }
    return faults
  })()`)
}
