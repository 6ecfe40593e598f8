// Prints the type declarations of the JavaScript client, which is installed in node_modules below the working
// directory. The argument is the folder of the package typescript.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const ts = createRequire(import.meta.url)(process.argv[2])

writeFileSync('program.mts', "export * from 'ticketing-locks'")
const program = ts.createProgram(['program.mts'], {
  strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.es2022.d.ts', 'lib.dom.d.ts'], types: []
})
const checker = program.getTypeChecker()

/**
 * Returns the members of a union one by one, so that a parameter that accepts more types only adds lines.
 * @param {any} symbol
 * @returns {string[]}
 */
function acceptedTypes(symbol) {
  const type = checker.getTypeOfSymbol(symbol)
  return (type.isUnion() ? type.types : [type]).map((/** @type {any} */ one) => checker.typeToString(one))
}

/**
 * @param {string} name
 * @param {any[]} signatures
 */
function printCalls(name, signatures) {
  for (const signature of signatures) {
    const result = checker.typeToString(signature.getReturnType())
    for (let count = signature.minArgumentCount; count <= signature.parameters.length; count++) {
      const call = `${name} with ${count} arguments returns ${result}`
      console.log(call)
      for (let position = 0; position < count; position++) {
        for (const type of acceptedTypes(signature.parameters[position])) {
          console.log(`${call}, and argument ${position + 1} may be ${type}`)
        }
      }
    }
  }
}

/**
 * @param {string} name
 * @param {any} member
 */
function printMember(name, member) {
  const type = checker.getTypeOfSymbol(member)
  if (member.flags & ts.SymbolFlags.Method) {
    printCalls(name, type.getCallSignatures())
  } else if (member.flags & ts.SymbolFlags.Optional) {
    for (const accepted of acceptedTypes(member)) console.log(`${name} is optional, and may be ${accepted}`)
  } else {
    console.log(`${name} is of type ${checker.typeToString(type)}`)
  }
}

const entry = checker.getSymbolAtLocation(program.getSourceFile('program.mts'))
for (const exported of checker.getExportsOfModule(entry)) {
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
  console.log(`import type { ${exported.name} }`)
  if (symbol.flags & ts.SymbolFlags.Value) {
    console.log(`import { ${exported.name} }`)
    printCalls(`new ${exported.name}`, checker.getTypeOfSymbol(symbol).getConstructSignatures())
  }
  const members = checker.getDeclaredTypeOfSymbol(symbol).getProperties()
  for (const member of members) printMember(`${exported.name}.${checker.symbolToString(member)}`, member)
  if (members.length > 0 && members.every((/** @type {any} */ member) => member.flags & ts.SymbolFlags.Optional)) {
    console.log(`${exported.name} may be empty`)
  }
}
