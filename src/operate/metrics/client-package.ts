/** Finds the optional Prometheus client, which has two package names. */
import { isInstalled } from '../../base/package-files.js'

/** The part of a client's `Registry` that serves a scrape. */
export interface MetricsRegistry {
  readonly contentType: string
  metrics(): Promise<string>
}

// biome-ignore lint/suspicious/noTsIgnore: the error occurs only in a project without this package
/** @ts-ignore With only `@prometheus-io/client` installed, this type is `any`. */
export type Registry = import('prom-client').Registry

/** With both installed, the older package keeps its role. */
export function installedClient(): string | undefined {
  return ['prom-client', '@prometheus-io/client'].find(isInstalled)
}
