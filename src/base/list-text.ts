/** Joins the first `namedMax` names and counts the rest. Pass `total` if `names` is already cut short. */
export function listText(names: readonly string[], namedMax: number, total = names.length): string {
  const named = names.slice(0, namedMax)
  return named.join(', ') + (total > named.length ? ` and ${total - named.length} more` : '')
}
