/** What goes into the coordinator and what comes out of it: plain data, so that a live node and a test drive the same code. */
import type { Address } from '../core/model/address.js'
import type { Discovered } from '../core/model/model.js'
import type { Asker, ContactAnswer } from './contact.js'
import type { Waiting } from './waiting.js'

export type BootstrapInput =
  | { readonly type: 'found'; readonly contactPoints: readonly Address[] }
  | { readonly type: 'lookupFailed'; readonly fault: string }
  /** Discovery has news. */
  | { readonly type: 'discoveryChanged' }
  | { readonly type: 'answered'; readonly contactPoint: Address; readonly answer: ContactAnswer }
  | {
      readonly type: 'silent'
      readonly contactPoint: Address
      readonly fault: string
      readonly isRejected?: boolean
    }
  /** Somebody has asked this node. */
  | { readonly type: 'asked'; readonly by: Asker | undefined }
  /** An operator names members to join through, or the node has come to a cluster by those that it remembers. */
  | { readonly type: 'told'; readonly seeds: readonly Address[] }

export type BootstrapEffect =
  | { readonly type: 'lookUp' }
  | { readonly type: 'ask'; readonly contactPoint: Address }
  /** Its connection is not needed any more. */
  | { readonly type: 'hangUp'; readonly contactPoint: Address }
  /** What it waits for is of another kind than before. */
  | { readonly type: 'waits'; readonly waiting: Waiting }
  | { readonly type: 'decided'; readonly decision: 'found' | 'join'; readonly seeds: readonly Address[] }
  /** The node is to speak with the members that it remembers, and with these seeds. */
  | { readonly type: 'discovered'; readonly discovered: Discovered }
  | { readonly type: 'gaveUp'; readonly waiting: Waiting }
  /** There is nothing left to do. */
  | { readonly type: 'over' }
