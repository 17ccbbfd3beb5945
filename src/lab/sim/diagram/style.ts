/** Colours, patterns and the legend. Colours follow the reader's light or dark mode. */

/** The CSS class of each mark, with its colours in light and dark mode. */
const COLOURS = {
  joining: ['#9ecae9', '#2f5f80'],
  weaklyUp: ['#5fb3b3', '#3b8787'],
  up: ['#4c78a8', '#6a9bd0'],
  leaving: ['#b99ad6', '#8d6bb0'],
  exiting: ['#8a63b3', '#b48ede'],
  down: ['#3d3d3d', '#d8d8d8'],
  reachable: ['#dfe8df', '#29372c'],
  stalled: ['#f2b134', '#d9982a'],
  unreachable: ['#e0524d', '#e5645f'],
} as const

export type Mark = keyof typeof COLOURS

const PAPER = { paper: ['#ffffff', '#16181c'], ink: ['#1d2025', '#e4e6ea'], faint: ['#d5d8dd', '#3a3e45'] }

function variables(mode: 0 | 1): string {
  const all = Object.entries({ ...COLOURS, ...PAPER })
  return all.map(([name, modes]) => `--${name}:${modes[mode]}`).join(';')
}

export const STYLE = `<style>
svg{${variables(0)};background:var(--paper);font:12px system-ui,sans-serif;max-width:100%;height:auto}
@media(prefers-color-scheme:dark){svg{${variables(1)}}}
text{fill:var(--ink)}
.small{font-size:10px}.head{font-size:15px;font-weight:600}
.label{font:10px monospace}.bad{fill:var(--unreachable);font:600 12px monospace}.paper{fill:var(--paper)}.tick{stroke:var(--ink)}
.halo{stroke:var(--paper);stroke-width:3px;paint-order:stroke}
.grid{stroke:var(--faint);stroke-width:1}.frame{fill:none;stroke:var(--faint)}
.process{stroke:var(--ink);stroke-width:2}.end{stroke:var(--ink);stroke-width:2;fill:none}
.halt{fill:url(#halted)}.fault{fill:url(#fault);stroke:var(--ink);stroke-width:.7}
.leader{stroke:var(--up);fill:var(--up)}.decision{stroke:var(--unreachable);fill:var(--unreachable)}
.operator{stroke:var(--exiting);fill:var(--exiting)}.act{stroke-width:1.3}
.violation{stroke:var(--unreachable);stroke-width:2;stroke-dasharray:6 3}
${Object.keys(COLOURS)
  .map((name) => `.${name}{fill:var(--${name})}`)
  .join('')}
.unreachable{fill:url(#silent)}.weaklyUp{fill:url(#weak)}
</style>
<defs>
<pattern id="silent" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><rect width="5" height="5" fill="var(--unreachable)"/><rect width="1.2" height="5" fill="var(--paper)" opacity=".55"/></pattern>
<pattern id="weak" width="4" height="4" patternUnits="userSpaceOnUse"><rect width="4" height="4" fill="var(--weaklyUp)"/><rect width="4" height="1" fill="var(--paper)" opacity=".6"/></pattern>
<pattern id="halted" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(-45)"><rect width="2" height="6" fill="var(--ink)"/></pattern>
<pattern id="fault" width="7" height="7" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><rect width="7" height="7" fill="var(--paper)"/><rect width="1" height="7" fill="var(--faint)"/></pattern>
</defs>`

const SWATCHES: readonly (readonly [Mark, string])[] = [
  ['joining', 'joining'],
  ['weaklyUp', 'weakly up'],
  ['up', 'up'],
  ['leaving', 'leaving'],
  ['exiting', 'exiting'],
  ['down', 'down'],
  ['reachable', 'reachable'],
  ['stalled', 'stalled'],
  ['unreachable', 'unreachable'],
]

/** Draws the legend, which is 64 units high. */
export function legend(left: number, top: number): string {
  const swatches = SWATCHES.map(([mark, text], i) => {
    const x = left + i * 104
    return `<rect class="${mark}" x="${x}" y="${top}" width="16" height="12"/><text x="${x + 21}" y="${top + 10}">${text}</text>`
  })
  const y = top + 34
  const lines = [
    `<line class="process" x1="${left}" x2="${left + 16}" y1="${y}" y2="${y}"/><text x="${left + 21}" y="${y + 4}">process runs</text>`,
    `<rect class="halt" x="${left + 104}" y="${y - 3}" width="16" height="6"/><text x="${left + 125}" y="${y + 4}">stands still</text>`,
    `<g class="leader act" transform="translate(${left + 216} ${y})"><path d="M-8 0H4"/><circle cx="5" r="2.5"/></g><text x="${left + 229}" y="${y + 4}">leader acts</text>`,
    `<g class="decision act" transform="translate(${left + 320} ${y})"><path d="M-5 0L0-5L5 0L0 5Z"/></g><text x="${left + 333}" y="${y + 4}">strategy decides</text>`,
    `<g class="operator act" transform="translate(${left + 458} ${y})"><path d="M-5 4L0-5L5 4Z"/></g><text x="${left + 471}" y="${y + 4}">operator</text>`,
    `<text x="${left}" y="${y + 26}">Upper band: membership. Lower band: reachability. The height of a colour is the share of the other nodes that see that state.</text>`,
  ]
  return [...swatches, ...lines].join('\n')
}
