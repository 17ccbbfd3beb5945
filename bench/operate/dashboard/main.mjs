// Measures the dashboard in headless Chromium with 1,000 members and 100 events per second. --screenshots
// also captures it at 5, 50 and 1,000 members. The cluster is simulated; the management server is real.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { number, readFlags, usageError } from '../../lib/flags.mjs'
import { startRemote } from '../../lib/launch.mjs'
import { describeMachine } from '../../lib/machine.mjs'
import { target } from '../../lib/target.mjs'

const HELP = `What the dashboard costs a browser: frames per second and memory, with 1,000 members and 100 events per second.

  --seconds <n>           duration (default 20)
  --screenshots <folder>  also take screenshots at 5, 50 and 1,000 members
  --json                  one object for programs
`
const BROWSERS = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome']
const SERVER = new URL('serve.mjs', import.meta.url)
/** Size limit of a screenshot in the documentation. */
const PICTURE_BYTES_MAX = 120_000
const VIEW = { width: 1440, height: 900 }
/** For each cluster size: the theme, the elements to click before the screenshot, and a height if the ring needs more. */
const PICTURES = {
  5: { colorScheme: 'light', press: [] },
  50: { colorScheme: 'dark', press: ['#legend >> text=unreachable'], height: 1150 },
  1000: { colorScheme: 'light', press: ['#tab-downing'] },
}

const flags = readFlags(
  process.argv.slice(2),
  { seconds: { type: 'string', default: '20' }, screenshots: { type: 'string' }, json: { type: 'boolean' } },
  HELP,
)
const seconds = number('seconds', flags.seconds, 1, 3600)
const executablePath =
  BROWSERS.find(existsSync) ?? usageError(`no Chromium here; looked for ${BROWSERS.join(', ')}`)

const browser = await chromium.launch({
  executablePath,
  args: ['--no-sandbox', '--enable-precise-memory-info'],
})
try {
  if (flags.screenshots !== undefined) {
    mkdirSync(flags.screenshots, { recursive: true })
    for (const size of [5, 50]) await withScene(size, (page) => picture(page, size))
  }
  await withScene(1000, async (page, server) => {
    if (flags.screenshots !== undefined) await picture(page, 1000)
    await page.click('#tab-events')
    await server.call('talk')
    report(await measure(page))
  })
} finally {
  await browser.close()
}

/** Calls `use` with the page and the server process, once the page shows the scene's failures. */
async function withScene(size, use) {
  const server = await startRemote(SERVER, size)
  try {
    const { url } = await server.ready
    const { colorScheme, height = VIEW.height } = PICTURES[size]
    const page = await browser.newPage({ viewport: { ...VIEW, height }, colorScheme })
    await page.goto(url)
    await page.locator('#headline', { hasText: 'up' }).waitFor()
    await server.call('trouble')
    await page.locator('#findings', { hasText: 'unreachable' }).waitFor()
    await use(page, server)
    await page.close()
  } finally {
    server.disconnect()
  }
}

async function picture(page, size) {
  for (const pressed of PICTURES[size].press) await page.click(pressed)
  await page.mouse.move(0, 0)
  await page.waitForTimeout(1000)
  const session = await page.context().newCDPSession(page)
  let picture
  for (let quality = 90; picture === undefined || picture.length > PICTURE_BYTES_MAX; quality -= 5) {
    const { data } = await session.send('Page.captureScreenshot', { format: 'webp', quality })
    picture = Buffer.from(data, 'base64')
  }
  await session.detach()
  writeFileSync(join(flags.screenshots, `${size}-members.webp`), picture)
}

/** CPU seconds of the renderer and GPU processes. Unlike the frame rate, it is independent of other load. */
async function cpuSeconds(session) {
  const { processInfo } = await session.send('SystemInfo.getProcessInfo')
  const drawing = processInfo.filter(({ type }) => type === 'renderer' || type === 'GPU')
  return drawing.reduce((sum, { cpuTime }) => sum + cpuTime, 0)
}

/** The page counts its own frames. Memory is the peak of one sample per second. */
async function measure(page) {
  const ofBrowser = await browser.newBrowserCDPSession()
  const cpuBefore = await cpuSeconds(ofBrowser)
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable')
  const events = () => page.textContent('.events .muted').then((text) => Number(text.split(' of ')[1]))
  const frames = page.evaluate(
    `new Promise((resolve) => {
      const [startedMs, gaps] = [performance.now(), []]
      let lastMs = startedMs
      const count = (nowMs) => {
        gaps.push(nowMs - lastMs)
        lastMs = nowMs
        if (nowMs - startedMs < ${1000 * seconds}) return requestAnimationFrame(count)
        gaps.sort((a, b) => a - b)
        resolve({ perSecond: (1000 * gaps.length) / (nowMs - startedMs), p99GapMs: gaps[Math.floor(gaps.length * 0.99)] })
      }
      requestAnimationFrame(count)
    })`,
  )
  let heapBytes = 0
  let isOver = false
  void frames.finally(() => {
    isOver = true
  })
  while (!isOver) {
    const { metrics } = await session.send('Performance.getMetrics')
    heapBytes = Math.max(heapBytes, metrics.find(({ name }) => name === 'JSHeapUsedSize').value)
    await page.waitForTimeout(1000)
  }
  const cpuShare = ((await cpuSeconds(ofBrowser)) - cpuBefore) / seconds
  return { ...(await frames), heapMegabytes: heapBytes / 1e6, cpuShare, events: await events() }
}

function report({ perSecond, p99GapMs, heapMegabytes, cpuShare, events }) {
  const bars = [
    target('frames per second', '>= 30/s', perSecond),
    target('memory of the page', '<= 150MB', heapMegabytes),
  ]
  const figures = {
    members: 1000,
    eventsPerSecond: 100,
    seconds,
    eventsKept: events,
    framesPerSecond: perSecond,
    p99GapMs,
    heapMegabytes,
    cpuShare,
  }
  if (flags.json) return console.log(JSON.stringify({ machine: describeMachine(), ...figures, bars }))
  console.log(
    `1,000 members, 100 events per second, ${seconds} s: ${(100 * cpuShare).toFixed(0)} % of a core to draw them; ` +
      `p99 frame interval ${p99GapMs.toFixed(0)} ms`,
  )
  for (const { what, bar: limit, value, met } of bars)
    console.log(`${what.padEnd(20)} ${value.padStart(8)}  ${limit.padEnd(9)} ${met ? 'met' : 'NOT MET'}`)
}
