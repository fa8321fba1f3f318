import { useState } from "preact/hooks";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call, inTenant, isLimitedToTenant } from "../../api/client.ts";
import { ClientInput } from "../../ui/client-input.tsx";
import { type Explanation, explanationText } from "../../api/explanations.ts";
import { fieldsOf } from "../../ui/form.ts";
import { texts } from "./texts.ts";

/** An explanation and the client ID that it refers to. */
type Explained = Explanation & { readonly asked: string };

const deliveryQuestions = ["receive", "retained"] as const;
const questions = [...deliveryQuestions, "publish", "subscribe", "connect"] as const;

/**
 * Explains a missing message or a denied request.
 * @param clientId the displayed client, if any
 */
export function Explain({ clientId, tenant }: { clientId?: string; tenant?: string | undefined }) {
  const labels = texts();
  const [question, setQuestion] = useState<string>("receive");
  const action = question === "retained" ? "receive" : question;
  const [answer, problem, ask] = useRequest<Explained>();
  const explain = async (event: SubmitEvent): Promise<Explained> => {
    const { qos, publisherId = "", ...fields } = fieldsOf(event);
    const asked = clientId ?? fields["clientId"] ?? "";
    const explanation = await call<Explanation>(inTenant("explain", tenant ?? null), "POST", {
      ...fields,
      action,
      clientId: asked,
      ...(question === "retained" ? { retain: true } : {}),
      ...(qos === undefined ? {} : { qos: Number(qos) }),
      ...(publisherId === "" ? {} : { publisherId }),
    });
    return { ...explanation, asked };
  };
  return (
    <form class="card" onSubmit={(event) => ask(explain(event))}>
      <h2>{labels.whyNot}</h2>
      <div class="row">
        <label>
          {labels.question}
          <select value={question} onChange={({ currentTarget }) => setQuestion(currentTarget.value)}>
            {(isLimitedToTenant() ? deliveryQuestions : questions).map((one) => (
              <option key={one} value={one}>
                {labels.questions[one]}
              </option>
            ))}
          </select>
        </label>
        {clientId === undefined && <ClientInput name="clientId" label={labels.clientId} isRequired />}
        {action !== "connect" && (
          <label>
            {action === "subscribe" ? labels.filter : labels.topic}
            <input name="topic" required />
          </label>
        )}
        {(question === "receive" || action === "publish") && (
          <label>
            QoS
            <select name="qos">
              <option>0</option>
              <option>1</option>
              <option>2</option>
            </select>
          </label>
        )}
        {question === "receive" && <ClientInput name="publisherId" label={labels.publisher} />}
        <button type="submit">{labels.explain}</button>
      </div>
      <Problem text={problem} />
      <p role="status" class={answer === null ? "" : `condition ${answer.allowed ? "good" : "bad"}`}>
        {answer !== null && `${answer.asked}: ${explanationText(answer)}`}
      </p>
    </form>
  );
}
