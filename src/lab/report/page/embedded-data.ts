/** Parses the data embedded in a report, and restores null to NaN. */
export function embeddedData<T>(): T {
  return JSON.parse(document.getElementById('data')!.textContent!, (_, value) => value ?? Number.NaN) as T
}
