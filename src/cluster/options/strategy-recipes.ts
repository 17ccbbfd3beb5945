/** Remembers the arguments of each built-in strategy, so that environment variables can change single ones. */

import { processWide } from '../../base/platform/process-wide.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'

type Recipe = Readonly<Record<string, unknown>>

const RECIPES = processWide('strategyRecipes', new WeakMap<DowningStrategy, Recipe>())

export function withRecipe<T extends DowningStrategy>(strategy: T, options: object): T {
  RECIPES.set(strategy, { ...options })
  return strategy
}

/** Undefined for a custom or copied strategy, and for `manual()`. */
export function recipeOf(strategy: DowningStrategy | undefined): Recipe | undefined {
  return strategy && RECIPES.get(strategy)
}
