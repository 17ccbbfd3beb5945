/**
 * `skein/detectors`: define a custom failure detector for `skein accuracy --detectors ./mine.mjs`.
 * @module skein/detectors
 */
import '../../base/platform/node-version.js'

export {
  type Detector,
  type DetectorDefinition,
  defineDetector,
  type OwnSettings,
  type SweptSettings,
} from '../detectors/definition.js'
