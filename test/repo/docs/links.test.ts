/** Checks the links, anchors and source paths in Markdown pages. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { expect, it } from 'vitest'
import { ROOT, sourceFiles } from '../source/tree.js'

const pages = sourceFiles().filter(({ path }) => path.endsWith('.md'))

/** Derives anchors from headings, as GitHub does. It numbers repeated ones. */
function anchorsOf(path: string): readonly string[] {
  const text = readFileSync(join(ROOT, path), 'utf8').replaceAll(/^```[\s\S]*?^```/gm, '')
  const slugs = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  )
  return slugs.map((slug, at) => {
    const earlier = slugs.slice(0, at).filter((other) => other === slug).length
    return earlier === 0 ? slug : `${slug}-${earlier}`
  })
}

const anchors = new Map(pages.map(({ path }) => [path, anchorsOf(path)]))

function isBroken(from: string, target: string): boolean {
  const [file, anchor] = target.split('#')
  const path = file === '' ? from : normalize(join(dirname(from), file!))
  if (!existsSync(join(ROOT, path))) return true
  return anchor !== undefined && !anchors.get(path)?.includes(anchor)
}

it('every link resolves', () => {
  const links = pages.flatMap(({ path, text }) =>
    [...text.replaceAll(/^```[\s\S]*?^```/gm, '').matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(
      ([, target]) => ({ path, target: target! }),
    ),
  )
  expect(links.length).toBeGreaterThan(100)
  expect(links.filter(({ path, target }) => isBroken(path, target))).toEqual([])
})

it('each page of docs can be reached from the README', () => {
  const reached = new Set(['README.md'])
  for (const path of reached)
    for (const [, target] of readFileSync(join(ROOT, path), 'utf8').matchAll(
      /\]\((?!https?:)([^)\s#]+\.md)[^)\s]*\)/g,
    ))
      reached.add(normalize(join(dirname(path), target!)))
  const docs = pages.map(({ path }) => path).filter((path) => path.startsWith('docs/'))
  expect(docs.filter((path) => !reached.has(path))).toEqual([])
})

it('every source path that the manual names exists', () => {
  const paths = pages
    .filter(({ path }) => path.startsWith('docs/'))
    .flatMap(({ text }) => text.match(/(?<=`)(?:src|test|native|scripts|bench)\/[\w./-]+(?=`)/g) ?? [])
  expect(paths).not.toEqual([])
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([])
})
