/**
 * Written for commit 9bb8f11, as a user would: it compiles and runs there. Where it fails today, mend the package.
 * Only what that commit has belongs in this folder.
 */
import './fields.js'
import './words.js'
import { downing } from './downing.js'
import { faults, membership } from './membership.js'
import { messaging, standalone } from './messaging.js'
import { discovery, operating, tracing } from './operating.js'
import { errors, everyOption } from './options.js'
import { services, snapshots, units } from './services.js'

// Alone: it sees all nodes of the process.
await tracing()
// Side by side, each with nodes of its own: they mostly wait.
const parts = [
  errors,
  everyOption,
  membership,
  faults,
  downing,
  messaging,
  standalone,
  services,
  units,
  snapshots,
  discovery,
  operating,
]
await Promise.all(parts.map((part) => part().then(() => console.log('done', part.name))))
