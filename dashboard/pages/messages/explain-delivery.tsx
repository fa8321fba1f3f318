import { useState } from "preact/hooks";
import { call, inTenant, isLimitedToTenant } from "../../api/client.ts";
import { type Explanation, explanationText } from "../../api/explanations.ts";
import { useRequest } from "../../api/request.ts";
import { links } from "../../app/links.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { ClientInput } from "../../ui/client-input.tsx";
import { Code } from "../../ui/code.tsx";
import { Field } from "../../ui/field.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import "./messages.css";
import { texts } from "./texts.ts";

const deliveryQuestions = ["receive", "retained"] as const;
const questions = [...deliveryQuestions, "publish", "subscribe"] as const;

type Explained = Explanation & { readonly asked: string };

interface ExplainDeliveryProps {
  readonly tenant?: string | null;
  /** Fills in the topic. */
  readonly topic?: string;
}

/** The card "Why did a message not arrive?", which reports the first check that a message would fail. */
export function ExplainDelivery({ tenant = null, topic }: ExplainDeliveryProps) {
  const labels = texts();
  const [question, setQuestion] = useState<string>("receive");
  const action = question === "retained" ? "receive" : question;
  const [answer, problem, ask] = useRequest<Explained>();
  const explain = async (event: SubmitEvent): Promise<Explained> => {
    const { qos, publisherId = "", clientId = "", ...fields } = fieldsOf(event);
    const explanation = await call<Explanation>(inTenant("explain", tenant), "POST", {
      ...fields,
      action,
      clientId,
      ...(question === "retained" ? { retain: true } : {}),
      ...(qos === undefined ? {} : { qos: Number(qos) }),
      ...(publisherId === "" ? {} : { publisherId }),
    });
    return { ...explanation, asked: clientId };
  };
  return (
    <Card title={labels.whyNot} description={labels.whyNotHelp}>
      <form class="messages-form" aria-label={labels.whyNot} onSubmit={(event) => ask(explain(event))}>
        <div class="columns">
          <ClientInput name="clientId" label={labels.client} isRequired />
          <Field label={action === "subscribe" ? labels.subscriptionFilter : labels.topic}>
            <input class="mono" name="topic" required spellcheck={false} defaultValue={topic} />
          </Field>
          <Field label={labels.question}>
            <select value={question} onChange={({ currentTarget }) => setQuestion(currentTarget.value)}>
              {(isLimitedToTenant() || tenant !== null ? deliveryQuestions : questions).map((one) => (
                <option key={one} value={one}>
                  {labels.questions[one]}
                </option>
              ))}
            </select>
          </Field>
          {question === "receive" && <ClientInput name="publisherId" label={labels.publisher} />}
        </div>
        <div class="toolbar">
          {(question === "receive" || action === "publish") && (
            <select name="qos" aria-label="QoS">
              {[0, 1, 2].map((qos) => (
                <option key={qos} value={qos}>{`QoS ${qos}`}</option>
              ))}
            </select>
          )}
          <span class="spacer" />
          <Button type="submit" variant="primary">
            {labels.explain}
          </Button>
        </div>
        <Problem text={problem} />
        {answer !== null && (
          <Notice tone={answer.allowed ? "success" : "danger"} role="status">
            <a href={links.client(answer.asked, tenant)}>
              <Code>{answer.asked}</Code>
            </a>
            : {explanationText(answer)}
          </Notice>
        )}
      </form>
    </Card>
  );
}
