/** The details of a declared error. They travel in headers, which have no room for annotations as whitespace. */
import { annotated, annotationsOf, annotationsOfWhole, FINAL_MARK, jsonTextOf } from './annotations.js'
import { valueForm } from './value-form.js'

export const FINAL_DETAILS = Buffer.from(FINAL_MARK).toString('base64')

export interface EncodedDetails {
  /** Empty for `undefined`. */
  readonly json: string
  /** In Base64, after `FINAL_DETAILS` if the details have that mark. Empty if the JSON needs none. */
  readonly annotations: string
}

/** Throws a `TypeError` with the path of a part that cannot travel. */
export function encodeDetails(details: unknown): EncodedDetails {
  const form = valueForm(details)
  if (form === undefined) return { json: '', annotations: '' }
  const json = jsonTextOf(form)
  const annotations = json === undefined ? annotationsOfWhole(form) : annotationsOf(form)
  return { json: json ?? 'null', annotations: Buffer.from(annotations ?? []).toString('base64') }
}

export function decodeDetails({ json, annotations }: EncodedDetails): unknown {
  return json === '' ? undefined : annotatedDetails(JSON.parse(json), annotations)
}

export function annotatedDetails(parsed: unknown, given: string): unknown {
  const annotations = given.startsWith(FINAL_DETAILS) ? given.slice(FINAL_DETAILS.length) : given
  return annotations === '' ? parsed : annotated(parsed, Buffer.from(annotations, 'base64'))
}
