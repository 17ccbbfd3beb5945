/** The entry point of the membership codec, used by the runtime and the simulator. */
export { type Decoded, decodeMessage } from './decode-message.js'
export { encodeMessage } from './encode-message.js'
