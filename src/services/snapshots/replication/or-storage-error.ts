import type { SkeinError } from '../../../base/errors.js'
import { isStorageError } from '../../storage/faults.js'

/** Returns a storage error instead of throwing it, so that other members can stand in for a failed disk. */
export async function orStorageError<T>(task: Promise<T>): Promise<T | SkeinError> {
  try {
    return await task
  } catch (error) {
    if (isStorageError(error)) return error
    throw error
  }
}
