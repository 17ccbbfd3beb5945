// Compares measured figures with their targets. The JSON output calls a target `bar`.

/** `text` is a target such as "<= 1.6x" or ">= 3000000/s". Unless it `applies`, `met` is null. */
export function bar(what, text, value, applies = true) {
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
