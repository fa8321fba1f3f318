import { Radio } from "lucide-preact";
import { mayOperate } from "../../api/client.ts";
import { queryParameter, setQuery } from "../../app/router.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Field } from "../../ui/field.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { PageHeader } from "../../ui/page-header.tsx";
import { Notice } from "../../ui/problem.tsx";
import { Explain } from "../clients/explain.tsx";
import "./messages.css";
import { usePageTenant } from "./page-tenant.ts";
import { PublishForm } from "./publish-form.tsx";
import { texts } from "./texts.ts";
import { isTopicFilter } from "./topic-filter.ts";
import { Trace } from "./trace.tsx";

/** Explains a missing message, publishes messages and shows live traffic. */
export function MessagesPage() {
  const labels = texts();
  const tenant = usePageTenant();
  const topic = queryParameter("topic");
  const filter = queryParameter("filter");
  const isValid = isTopicFilter(filter);
  return (
    <>
      <PageHeader title={labels.messages} />
      <div class="messages-layout">
        <div class="stack">
          <Explain key={`${tenant}/${topic}`} tenant={tenant} topic={topic} />
          {mayOperate() && (
            <Card title={labels.publishMessage}>
              <PublishForm tenant={tenant} />
            </Card>
          )}
        </div>
        {mayOperate() ? (
          <div class="stack">
            <Card title={labels.watchMessages}>
              <form class="messages-watch" onSubmit={(event) => setQuery({ filter: fieldsOf(event)["filter"] })}>
                <Field label={labels.filter} help={labels.filterHelp} error={isValid ? null : labels.invalidFilter}>
                  <input key={filter} class="mono" name="filter" required defaultValue={filter || topic || "#"} />
                </Field>
                <Button type="submit" variant="primary" icon={Radio}>
                  {labels.watch}
                </Button>
              </form>
            </Card>
            {filter !== "" && isValid && (
              <Trace
                key={filter}
                of={{ topic: filter }}
                tenant={tenant ?? undefined}
                title={filter}
                onClose={() => setQuery({ filter: null })}
              />
            )}
          </div>
        ) : (
          <Notice tone="neutral">{labels.needsOperator}</Notice>
        )}
      </div>
    </>
  );
}
