// The route of the guide's chat.mjs that useChat resumes with. A chat's id is that of its stream.
import { createServer } from "node:http";
import { pipeline } from "node:stream/promises";
import { resume } from "./chat.mjs";

createServer(async (request, response) => {
  const [, id] = /^\/api\/chat\/(.+)\/stream$/.exec(request.url) ?? [];
  if (!id) return response.end();
  const result = await resume(id);
  response.writeHead(result.status, Object.fromEntries(result.headers)).flushHeaders();
  await pipeline(result.body ?? [], response).catch(() => {}); // which has broken the response, as frameworks do
}).listen(Number(process.env.PORT), "127.0.0.1");
