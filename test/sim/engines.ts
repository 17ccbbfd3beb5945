/** The engines available to simulated nodes on this machine. */
import type { EngineKind } from '../../src/transport/memory/memory-network.js'
import { NATIVE_MISSING } from '../cluster/support.js'

export const ENGINES: readonly EngineKind[] = NATIVE_MISSING ? ['typescript'] : ['typescript', 'native']
