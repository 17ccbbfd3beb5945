/** The page of a member: connects the event stream and the poller to the view and its panels. */
import { element } from '../../page/element.js'
import { DashboardEventFeed } from './feed/event-feed.js'
import { Poller } from './feed/poller.js'
import { Focus } from './focus.js'
import { DASHBOARD_LIMITS } from './limits.js'
import { callsPanel } from './panels/calls.js'
import { detailsPanel } from './panels/details.js'
import { downingPanel } from './panels/downing.js'
import { entitiesPanel } from './panels/entities.js'
import { eventLog } from './panels/event-log.js'
import { findingsPanel, statusPanel } from './panels/findings-panel.js'
import { legendPanel } from './panels/legend.js'
import { type PageState, place, type Show } from './panels/panel.js'
import { searchPanel } from './panels/search.js'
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

/** Returns the function that refreshes the page. */
export function memberPage(): () => void {
  const page: PageState = {
    view: new ClusterView(),
    focus: new Focus(),
    peers: [],
    decisions: [],
    feed: { is: 'connecting' },
    fault: undefined,
    heardAtMs: Date.now(),
    askedAtMs: Date.now(),
    isSilent: false,
  }
  const entities = entitiesPanel()
  const search = searchPanel(page, (id) => {
    entities.lookUp(id)
    place('tab-entities').click()
  })
  const ring = new Ring(place('ring'), page.view, page.focus)
  const log = eventLog(page)
  const members = membersTable(page)
  const inTabs = [
    { name: 'Events', ...log },
    { name: 'Members', element: element('div', {}, members.element), show: members.show },
    { name: 'Units', ...unitsPanel() },
    { name: 'Entities', ...entities },
    { name: 'Calls', ...callsPanel() },
    { name: 'Links', ...linksTable(page) },
    { name: 'Downing', ...downingPanel() },
  ]
  const contents = inTabs.map(({ name, element: content }) => ({ name, content }))
  const shownTab = tabs(place('tabs'), contents, show)
  const feed = connect(page, ring, log)
  const panels: readonly Show[] = [
    originPanel(),
    connectionPanel(() => feed.connect()),
    headlinePanel(),
    search,
    detailsPanel(page),
    findingsPanel(page),
    statusPanel(),
    legendPanel(page),
    // Update only the visible tab, because layout is expensive.
    (all, nowMs) => inTabs[shownTab()]!.show(all, nowMs),
  ]

  function show(): void {
    if (document.hidden) return
    const nowMs = Date.now()
    // A frozen process keeps its connections open, so no event says that it has stopped answering.
    page.isSilent = page.feed.is === 'live' && nowMs - page.heardAtMs >= DASHBOARD_LIMITS.silentAfterMs
    for (const panel of panels) panel(page, nowMs)
  }

  page.focus.onChange(show)
  return show
}

function connect(page: PageState, ring: Ring, log: ReturnType<typeof eventLog>): DashboardEventFeed {
  const recordArrival = (): number => {
    page.heardAtMs = Date.now()
    return page.heardAtMs
  }
  const poller = new Poller({
    explanation: (explanation, askedAtMs) => {
      page.askedAtMs = askedAtMs
      page.view.explain(explanation, recordArrival())
      ring.update()
    },
    peers: (peers) => {
      page.peers = peers
      recordArrival()
    },
    decisions: (decisions) => {
      page.decisions = decisions
    },
    fault: (why) => {
      page.fault = why
    },
  })
  poller.soon()
  return new DashboardEventFeed({
    item: (item) => {
      const atMs = recordArrival()
      page.view.apply(item, atMs)
      log.note(item, atMs)
      if (FREQUENT_EVENTS.has(item.type)) return
      ring.update()
      poller.soon()
    },
    state: (state) => {
      page.feed = state
    },
  })
}
