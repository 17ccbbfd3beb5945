/** The sizes of a control frame's parts. They are apart from `frame.ts`, which a process with the addon need not load. */
import { FrameHeader } from './generated/frame-header.js'

export const FRAME_LENGTH_BYTES = 4
export const FRAME_HEADER_BYTES = FrameHeader.sizeOf()
/** Bytes of a frame that are not its body. */
export const FRAME_OVERHEAD_BYTES = FRAME_LENGTH_BYTES + FRAME_HEADER_BYTES

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
