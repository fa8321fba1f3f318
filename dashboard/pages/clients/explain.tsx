import { useState } from "preact/hooks";
import { call, inTenant, isLimitedToTenant } from "../../api/client.ts";
import { type Explanation, explanationText } from "../../api/explanations.ts";
import { useRequest } from "../../api/request.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { ClientInput } from "../../ui/client-input.tsx";
import { Field } from "../../ui/field.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import "./clients.css";
import { connectParagraphs } from "./reasons.ts";
import { texts } from "./texts.ts";

/** An explanation, with the client ID and the action that it refers to. */
type Explained = Explanation & { readonly asked: string; readonly action: string };

const deliveryQuestions = ["receive", "retained"] as const;
const questions = [...deliveryQuestions, "publish", "subscribe", "connect"] as const;

interface ExplainProps {
  /** The displayed client, if any. */
  readonly clientId?: string;
  readonly tenant?: string | undefined;
}

/** A card that explains a missing message or a denied request. */
export function Explain(props: ExplainProps) {
  return (
    <Card title={texts().whyNot}>
      <ExplainForm {...props} />
    </Card>
  );
}

/** The form of {@link Explain}, without the card. */
export function ExplainForm({ clientId, tenant }: ExplainProps) {
  const labels = texts();
  const [question, setQuestion] = useState<string>("receive");
  const action = question === "retained" ? "receive" : question;
  const [answer, problem, ask] = useRequest<Explained>();
  const explain = async (event: SubmitEvent): Promise<Explained> => {
    const { qos, publisherId = "", userName = "", ...fields } = fieldsOf(event);
    const asked = clientId ?? fields["clientId"] ?? "";
    const path = clientId === undefined ? inTenant("explain", tenant) : inTenant("explain", tenant ?? null);
    const explanation = await call<Explanation>(path, "POST", {
      ...fields,
      action,
      clientId: asked,
      ...(question === "retained" ? { retain: true } : {}),
      ...(qos === undefined ? {} : { qos: Number(qos) }),
      ...(publisherId === "" ? {} : { publisherId }),
      ...(userName === "" ? {} : { userName }),
    });
    return { ...explanation, asked, action };
  };
  return (
    <form class="clients-explain" onSubmit={(event) => ask(explain(event))}>
      <div class="row">
        <Field label={labels.question}>
          <select value={question} onChange={({ currentTarget }) => setQuestion(currentTarget.value)}>
            {(isLimitedToTenant() ? deliveryQuestions : questions).map((one) => (
              <option key={one} value={one}>
                {labels.questions[one]}
              </option>
            ))}
          </select>
        </Field>
        {clientId === undefined && <ClientInput name="clientId" label={labels.clientId} isRequired />}
        {action === "connect" ? (
          <Field key="user" label={labels.optionalUser}>
            <input name="userName" autocomplete="off" />
          </Field>
        ) : (
          <Field key="topic" label={action === "subscribe" ? labels.filter : labels.topic}>
            <input name="topic" class="mono" required />
          </Field>
        )}
        {(question === "receive" || action === "publish") && (
          <Field label="QoS">
            <select name="qos">
              <option>0</option>
              <option>1</option>
              <option>2</option>
            </select>
          </Field>
        )}
        {question === "receive" && <ClientInput name="publisherId" label={labels.publisher} />}
        <Button type="submit" variant="primary">
          {labels.explain}
        </Button>
      </div>
      <Problem text={problem} />
      <div role="status">
        {answer?.action === "connect" && <ConnectAnswer answer={answer} />}
        {answer !== null && answer.action !== "connect" && (
          <Notice tone={answer.allowed ? "success" : "danger"}>{`${answer.asked}: ${explanationText(answer)}`}</Notice>
        )}
      </div>
    </form>
  );
}

/** Shows whether a client may connect, and what happened to its last attempt. */
export function ConnectAnswer({ answer }: { answer: Explanation }) {
  const tone = answer.notes?.includes("neverSeen") === true ? "neutral" : answer.allowed ? "success" : "danger";
  return (
    <Notice tone={tone}>
      {connectParagraphs(answer).map((paragraph, index) => (
        <p key={index}>{paragraph}</p>
      ))}
    </Notice>
  );
}
