/** The dashboard's entry point: connects the event stream and the poller to the view and its panels. */

import { element } from '../../../page/element.js'
import { themeSwitch } from '../../../page/theme.js'
import { DashboardEventFeed } from './feed/event-feed.js'
import { Poller } from './feed/poller.js'
import { Focus } from './focus.js'
import { DASHBOARD_LIMITS } from './limits.js'
import { callsPanel } from './panels/calls.js'
import { detailsPanel } from './panels/details.js'
import { downingPanel } from './panels/downing.js'
import { eventLog } from './panels/event-log.js'
import { findingsPanel, statusPanel } from './panels/findings-panel.js'
import { legendPanel } from './panels/legend.js'
import { type PageState, place, type Show } from './panels/panel.js'
import { makeSearch } from './panels/search.js'
import { linksTable, membersTable } from './panels/tables.js'
import { tabs } from './panels/tabs.js'
import { connectionPanel, headlinePanel, originPanel } from './panels/top.js'
import { unitsPanel } from './panels/units.js'
import { Ring } from './ring/ring.js'
import { ClusterView } from './view/cluster-view.js'

/** Frequent events that do not change the explanation, and so trigger no poll. */
const FREQUENT_EVENTS = new Set([
  'broadcast',
  'broadcastsMissed',
  'metadataChanged',
  'deadLetter',
  'messageDropped',
  'gated',
])

const page: PageState = {
  view: new ClusterView(),
  focus: new Focus(),
  peers: [],
  decisions: [],
  feed: { is: 'connecting' },
  fault: undefined,
  heardAtMs: Date.now(),
}
const { view, focus } = page

place('theme').append(themeSwitch())
makeSearch(page)
const ring = new Ring(place('ring'), view, focus)
const log = eventLog(page)
const [members, links, downing] = [membersTable(page), linksTable(page), downingPanel()]
const units = unitsPanel()
const calls = callsPanel()
const inTabs = [
  { name: 'Events', content: log.element, show: log.show },
  { name: 'Members', content: element('div', {}, members.element), show: members.show },
  { name: 'Units', content: units.element, show: units.show },
  { name: 'Calls', content: calls.element, show: calls.show },
  { name: 'Links', content: links.element, show: links.show },
  { name: 'Downing', content: downing.element, show: downing.show },
]
const shownTab = tabs(place('tabs'), inTabs, show)

const poller = new Poller({
  explanation: (explanation) => {
    view.explain(explanation, recordArrival())
    ring.update()
  },
  peers: (peers) => {
    page.peers = peers
  },
  decisions: (decisions) => {
    page.decisions = decisions
  },
  fault: (why) => {
    page.fault = why
  },
})

const feed = new DashboardEventFeed({
  item: (item) => {
    const atMs = recordArrival()
    view.apply(item, atMs)
    log.note(item, atMs)
    if (FREQUENT_EVENTS.has(item.type)) return
    ring.update()
    poller.soon()
  },
  state: (state) => {
    page.feed = state
  },
})

const panels: readonly Show[] = [
  originPanel(),
  connectionPanel(() => feed.connect()),
  headlinePanel(),
  detailsPanel(page),
  findingsPanel(page),
  statusPanel(),
  legendPanel(page),
  // Update only the visible tab, because layout is expensive.
  (all, nowMs) => inTabs[shownTab()]!.show(all, nowMs),
]

function recordArrival(): number {
  page.heardAtMs = Date.now()
  return page.heardAtMs
}

function show(): void {
  if (document.hidden) return
  const nowMs = Date.now()
  for (const panel of panels) panel(page, nowMs)
}

poller.soon()
setInterval(show, DASHBOARD_LIMITS.textEveryMs)
document.addEventListener('visibilitychange', show)
focus.onChange(show)
show()
