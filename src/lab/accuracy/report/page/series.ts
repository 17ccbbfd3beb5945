/**
 * Assigns each detector a consistent style: a colour for its family, and its own marker and dash pattern.
 * `page.css` defines the colours for both themes.
 */
type Family = 'skein' | 'deadline' | 'expected' | 'phi' | 'distribution' | 'swim' | 'other' | 'own'
/** The star is reserved for the best result. */
type Mark = 'circle' | 'square' | 'diamond' | 'triangle' | 'cross' | 'wye'

export interface SeriesStyle {
  readonly colour: string
  readonly mark: Mark
  readonly dashes: string
}

const SOLID = 'none'
const DASHED = '7 3'
const DOTTED = '1.5 3'
const DASH_DOT = '8 3 1.5 3'

const STYLES: Readonly<Record<string, readonly [Family, Mark, string]>> = {
  skein: ['skein', 'cross', SOLID],
  fixed: ['deadline', 'square', SOLID],
  chen: ['expected', 'circle', SOLID],
  bertier: ['expected', 'triangle', DASHED],
  'two-windows': ['expected', 'diamond', DOTTED],
  'self-tuning': ['expected', 'cross', DASH_DOT],
  'phi-akka': ['phi', 'circle', SOLID],
  'phi-normal': ['phi', 'triangle', DASHED],
  'phi-exponential': ['phi', 'diamond', DOTTED],
  akka: ['phi', 'square', DASH_DOT],
  histogram: ['distribution', 'circle', SOLID],
  kappa: ['distribution', 'triangle', DASHED],
  weibull: ['distribution', 'diamond', DOTTED],
  swim: ['swim', 'circle', SOLID],
  'swim-lifeguard': ['swim', 'triangle', DASHED],
  memberlist: ['swim', 'diamond', DOTTED],
  rapid: ['other', 'wye', SOLID],
}

/** Styles for custom detectors, assigned in order of first use. */
const CUSTOM_STYLES: readonly (readonly [Family, Mark, string])[] = [
  ['own', 'circle', SOLID],
  ['own', 'triangle', DASHED],
  ['own', 'diamond', DOTTED],
  ['own', 'square', DASH_DOT],
  ['own', 'cross', SOLID],
  ['own', 'wye', DASHED],
]
const customNames: string[] = []

export function styleOf(detector: string): SeriesStyle {
  const name = nameOf(detector)
  if (!Object.hasOwn(STYLES, name) && !customNames.includes(name)) customNames.push(name)
  const [family, mark, dashes] = customNames.includes(name)
    ? CUSTOM_STYLES[customNames.indexOf(name) % CUSTOM_STYLES.length]!
    : STYLES[name]!
  return { colour: `var(--${family})`, mark, dashes }
}

/** The options of a detector's line. */
export function lineOf(detector: string) {
  const { colour, dashes } = styleOf(detector)
  return {
    stroke: colour,
    strokeWidth: 1.75,
    strokeDasharray: dashes,
    className: `series ${classOf(detector)}`,
  }
}

/** The options of a detector's confidence interval. */
export function intervalOf(detector: string) {
  return { ...lineOf(detector), strokeWidth: 3, strokeDasharray: SOLID, strokeOpacity: 0.45 }
}

/** The options of a detector's markers. That of a bound is hollow. */
export function markerOf(detector: string) {
  const { colour, mark } = styleOf(detector)
  type Marked = { readonly isBound?: boolean }
  return {
    symbol: mark,
    r: 5,
    fill: ({ isBound }: Marked) => (isBound ? 'var(--page)' : colour),
    stroke: ({ isBound }: Marked) => (isBound ? colour : 'var(--page)'),
    className: lineOf(detector).className,
  }
}

/** Sorts detectors by family, with custom detectors last. */
export function inOrder(detectors: Iterable<string>): string[] {
  const order = Object.keys(STYLES)
  const sortIndexOf = (detector: string): number => {
    const place = order.indexOf(nameOf(detector))
    return place < 0 ? order.length : place
  }
  return [...new Set(detectors)].sort((a, b) => sortIndexOf(a) - sortIndexOf(b))
}

/** Returns the CSS class through which the legend selects a detector's marks. */
export function classOf(detector: string): string {
  return `of-${nameOf(detector)}`
}

/** Reduces a name to lowercase letters, digits and hyphens. */
function nameOf(detector: string): string {
  return detector.toLowerCase().replace(/[^a-z0-9]+/g, '-')
}
