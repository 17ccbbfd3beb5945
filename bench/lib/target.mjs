// Compares measured figures with their targets. The JSON output calls a target `bar`.

/** `text` is a target such as "<= 1.6x" or ">= 3000000/s". Unless it `applies`, `met` is null. */
export function target(what, text, value, applies = true) {
  if (value === undefined || value === null) return undefined
  const [relation, limitText] = text.split(' ')
  const limit = Number.parseFloat(limitText)
  const unit = limitText.replace(/^[\d.]+/, '')
  const shown = value >= 1e5 ? `${(value / 1e6).toPrecision(3)}M` : value.toPrecision(3)
  return {
    what,
    bar: limit >= 1e6 ? `${relation} ${limit / 1e6}M${unit}` : text,
    value: `${shown}${unit}`,
    met: applies ? (relation === '<=' ? value <= limit : value >= limit) : null,
  }
}

export function renderTargets(bars) {
  if (bars.length === 0) return ''
  const lines = bars.map(({ what, bar, value, met }) => {
    const verdict = met === null ? 'reported' : met ? 'met' : 'NOT MET'
    return `  ${what.padEnd(62)}${bar.padStart(14)}${value.padStart(12)}  ${verdict}\n`
  })
  return `\ntargets\n${lines.join('')}`
}
