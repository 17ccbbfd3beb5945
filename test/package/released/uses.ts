/** Finds the API that a program uses. It asks the compiler, so a name in a comment does not count. */
import ts from 'typescript'

/** Each as `owner name`. */
export interface Uses {
  /** By path: imported, and named once more. */
  readonly exports: Set<string>
  /** By type: keys of an object that is declared as that type, or `satisfies` it. */
  readonly options: Set<string>
  /** By the type of what they are read from. */
  readonly members: Set<string>
  /** By the type of what is listened to. */
  readonly events: Set<string>
}

export function usesOf(program: ts.Program): Uses {
  const uses: Uses = { exports: new Set(), options: new Set(), members: new Set(), events: new Set() }
  const checker = program.getTypeChecker()
  const ownerOf = ({ expression }: ts.PropertyAccessExpression): string | undefined => {
    const type = checker.getTypeAtLocation(expression)
    return (type.aliasSymbol ?? type.getSymbol())?.name
  }
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node)) return
    if (ts.isIdentifier(node)) {
      const from = checker.getSymbolAtLocation(node)?.declarations?.find(ts.isImportSpecifier)
      const path = from?.parent.parent.parent.moduleSpecifier
      const { text } = from?.propertyName ?? node
      if (path !== undefined && ts.isStringLiteral(path)) uses.exports.add(`${path.text} ${text}`)
    }
    if (ts.isObjectLiteralExpression(node))
      for (const { name } of node.properties) uses.options.add(`${declaredAs(node)} ${name?.getText()}`)
    if (ts.isPropertyAccessExpression(node)) {
      uses.members.add(`${ownerOf(node)} ${node.name.text}`)
      const type = node.name.text === 'on' && ts.isCallExpression(node.parent) && node.parent.arguments[0]
      if (type && ts.isStringLiteral(type)) uses.events.add(`${ownerOf(node)} ${type.text}`)
    }
    ts.forEachChild(node, visit)
  }
  for (const file of program.getRootFileNames()) visit(program.getSourceFile(file)!)
  return uses
}

function declaredAs({ parent }: ts.ObjectLiteralExpression): string | undefined {
  const type = ts.isVariableDeclaration(parent) || ts.isSatisfiesExpression(parent) ? parent.type : undefined
  return type !== undefined && ts.isTypeReferenceNode(type) ? type.typeName.getText() : undefined
}
