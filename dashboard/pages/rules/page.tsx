import { ListChecks, Plus, Upload } from "lucide-preact";
import { mayAdminister } from "../../api/client.ts";
import { links } from "../../app/links.ts";
import { hrefWith, navigate, queryParameter, route } from "../../app/router.ts";
import { Badge } from "../../ui/badge.tsx";
import { LinkButton } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { short } from "../../ui/format.ts";
import { PageHeader } from "../../ui/page-header.tsx";
import { Problem } from "../../ui/problem.tsx";
import { SplitView } from "../../ui/split-view.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { ModuleDialog } from "./module-dialog.tsx";
import { RuleDetails } from "./rule-details.tsx";
import { RuleEditor } from "./rule-editor.tsx";
import { rateText, type Rule, useRules } from "./rule-list.ts";
import { texts } from "./texts.ts";

/** The Rules page. `#/rules/NAME` shows a rule, and the parameter `edit` opens the editor. */
export function RulesPage() {
  const labels = texts();
  const [name] = route.value.segments;
  const { data: rules, problem, refresh } = useRules();
  const closeEditor = (saved: string | null): void => {
    refresh();
    navigate(hrefWith({ edit: null }, saved === null ? undefined : [saved]), { replace: true });
  };
  const create = mayAdminister() && (
    <div class="actions">
      <LinkButton icon={Upload} href={hrefWith({ edit: "module" })}>
        {labels.addModule}
      </LinkButton>
      <LinkButton icon={Upload} href={hrefWith({ edit: "model" })}>
        {labels.addModel}
      </LinkButton>
      <LinkButton variant="primary" icon={Plus} href={links.rules({ edit: "form" })}>
        {labels.newRule}
      </LinkButton>
    </div>
  );
  const state = ({ failed, problem: error }: Rule) => (
    <Badge hasDot tone={failed > 0 ? "warning" : "success"} title={error}>
      {failed > 0 ? labels.hasErrors : labels.active}
    </Badge>
  );
  const counter = (key: "changed" | "refused" | "dropped" | "failed", title: string): Column<Rule> => ({
    key,
    title,
    kind: "number",
    isSecondary: true,
    cell: (rule) => short(rule[key]),
  });
  const columns: Column<Rule>[] = [
    { key: "name", title: labels.rule, kind: "name", cell: (rule) => rule.name },
    { key: "state", title: labels.state, cell: state },
    {
      key: "filters",
      title: labels.filters,
      isSecondary: true,
      cell: (rule) => <Code>{rule.filters.join(", ")}</Code>,
    },
    { key: "rate", title: labels.messages, kind: "number", cell: (rule) => rateText(rule.rate) },
    counter("changed", labels.changed),
    counter("refused", labels.refusals),
    counter("dropped", labels.dropped),
    counter("failed", labels.errors),
  ];
  const details = name !== undefined && rules !== null && (
    <RuleDetails key={name} name={name} rule={rules.find((rule) => rule.name === name)} onChange={refresh} />
  );
  return (
    <>
      <PageHeader
        title={labels.rules}
        description={labels.description}
        subject={name}
        actions={rules?.length !== 0 && create}
      />
      <Problem text={problem} />
      <SplitView detail={details}>
        <Card isFlush>
          <Table
            label={labels.rules}
            columns={columns}
            rows={rules}
            rowKey={(rule) => rule.name}
            rowHref={(rule) => links.rule(rule.name)}
            activeKey={name}
            empty={
              <EmptyState icon={ListChecks} title={labels.noRules} action={create}>
                {labels.noRulesHelp}
              </EmptyState>
            }
          />
        </Card>
      </SplitView>
      {queryParameter("edit") !== "" &&
        mayAdminister() &&
        (["module", "model"].includes(queryParameter("edit")) ? (
          <ModuleDialog isModel={queryParameter("edit") === "model"} onClose={closeEditor} />
        ) : (
          <RuleEditor key={name} name={name ?? null} onClose={closeEditor} />
        ))}
    </>
  );
}
