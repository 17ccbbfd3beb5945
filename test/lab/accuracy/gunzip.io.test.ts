/** Truncated gzip data, as a killed recorder leaves it. */
import { Readable } from 'node:stream'
import { constants, gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { gunzipped } from '../../../src/lab/accuracy/trace/trace-file.js'

test.each([1, 50_000])('yields all %i lines before it reports the missing end', async (lines) => {
  const text = 'a line\n'.repeat(lines)
  const cut = gzipSync(text, { finishFlush: constants.Z_SYNC_FLUSH })
  let read = ''
  const reading = async () => {
    for await (const chunk of gunzipped(Readable.from([cut.subarray(0, 4), cut.subarray(4)]))) read += chunk
  }
  await expect(reading()).rejects.toMatchObject({ code: 'Z_BUF_ERROR' })
  expect(read.length).toBe(text.length)
})
