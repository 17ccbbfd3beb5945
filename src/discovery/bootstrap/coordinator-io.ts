/** The inputs and effects of the bootstrap coordinator, as plain data. */
import type { Address } from '../../base/address.js'
import type { Discovered } from '../../membership/model/model.js'
import type { Asker, ContactAnswer } from './contact.js'
import type { Waiting } from './waiting.js'

export type BootstrapInput =
  /** The result of a discovery lookup. In `decided`, by contrast, `found` means to form a new cluster. */
  | { readonly type: 'found'; readonly contactPoints: readonly Address[] }
  | { readonly type: 'lookupFailed'; readonly fault: string }
  | { readonly type: 'discoveryChanged' }
  | { readonly type: 'answered'; readonly contactPoint: Address; readonly answer: ContactAnswer }
  | {
      readonly type: 'silent'
      readonly contactPoint: Address
      readonly fault: string
      readonly isRejected?: boolean
    }
  /** Another node has probed this one. */
  | { readonly type: 'asked'; readonly by: Asker | undefined }
  /** An operator has named seeds, or the membership machine has joined or founded a cluster. */
  | { readonly type: 'seedsGiven'; readonly seeds: readonly Address[] }

export type BootstrapEffect =
  | { readonly type: 'lookUp' }
  | { readonly type: 'ask'; readonly contactPoint: Address }
  | { readonly type: 'disconnect'; readonly contactPoint: Address }
  /** The kind of wait has changed. */
  | { readonly type: 'waits'; readonly waiting: Waiting }
  | { readonly type: 'decided'; readonly decision: 'found' | 'join'; readonly seeds: readonly Address[] }
  /** To be passed to the membership machine. */
  | { readonly type: 'discovered'; readonly discovered: Discovered }
  | { readonly type: 'gaveUp'; readonly waiting: Waiting }
  | { readonly type: 'over' }
