// Lints the OpenAPI document of the node at the given URL, and writes its types.
import { writeFileSync } from "node:fs";
import { createConfig, lintFromString } from "@redocly/openapi-core";
import openapiTS, { astToString } from "openapi-typescript";

const source = await (await fetch(`${process.argv[2]}/openapi.json`)).text();
const config = await createConfig({ extends: ["recommended"], rules: { "info-license": "off" } });
for (const problem of await lintFromString({ source, config })) {
  console.error(problem.ruleId, problem.location[0].pointer, problem.message);
  process.exitCode = 1;
}
writeFileSync("pushd.d.ts", astToString(await openapiTS(source)));
