/** A user's program for 0.1.0. If it fails, fix the package. This folder may use only the API of 0.1.0. */
import './fields.js'
import './words.js'
import { downing } from './downing.js'
import { faults, membership } from './membership.js'
import { messaging, standalone } from './messaging.js'
import { discovery, operating, tracing } from './operating.js'
import { errors, everyOption } from './options.js'
import { services, snapshots, units } from './services.js'

// Tracing runs alone, because it observes every node in the process.
await tracing()
// The other parts mostly wait, so they run concurrently, each with its own nodes.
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
