/**
 * Returns the value that all copies of the package in this thread share under `name`. Copies of different
 * releases share it too, so a value whose shape or meaning changes needs a new name.
 */
export function processWide<T extends object>(name: string, initial: T): T {
  const key = Symbol.for(`skein.${name}`)
  // If the global object is frozen, each copy keeps its own value.
  if (!(key in globalThis)) Reflect.defineProperty(globalThis, key, { value: initial })
  return Reflect.get(globalThis, key) ?? initial
}
