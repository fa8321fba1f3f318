import { mayAdminister } from "../api/client.ts";
import { usePoll } from "../api/poll.ts";
import { queryParameter } from "../app/router.ts";
import { CodeBlock } from "../ui/code.tsx";
import { Problem } from "../ui/problem.tsx";
import { type DraftOptions, readSaved } from "./definition-draft.ts";
import { texts } from "./texts.ts";

const refreshMilliseconds = 5000;

interface SavedDefinitionProps {
  readonly collection: DraftOptions["collection"];
  readonly name: string;
  /** Changes when the file is known to have changed. */
  readonly version?: string;
}

/** The file of a flow or rule, which only an administrator may read. It is hidden while the editor is open. */
export function SavedDefinition({ collection, name, version }: SavedDefinitionProps) {
  const isShown = mayAdminister() && queryParameter("edit") === "";
  const load = isShown ? () => readSaved(collection, name) : null;
  const { data, problem } = usePoll(load, refreshMilliseconds, [name, version, isShown]);
  if (data === null && problem === null) return null;
  return (
    <>
      <h3>{texts().definition}</h3>
      {problem === null ? <CodeBlock text={data?.text.trimEnd() ?? ""} /> : <Problem text={problem} />}
    </>
  );
}
