import { Pause, Play } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { isLimitedToTenant } from "../../api/client.ts";
import { links } from "../../app/links.ts";
import { route } from "../../app/router.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { PageHeader } from "../../ui/page-header.tsx";
import { Tabs } from "../../ui/tabs.tsx";
import { EventList } from "./event-list.tsx";
import { LogList } from "./log-list.tsx";
import { texts } from "./texts.ts";
import "./events.css";

/** The Events page: live events as sentences, and the broker's log. */
export function EventsPage() {
  const labels = texts();
  const [isPaused, setPaused] = useState(false);
  // The log covers all tenants.
  const hasLog = !isLimitedToTenant();
  const tab = hasLog && route.value.segments[0] === "log" ? "log" : "activity";
  useEffect(() => setPaused(false), [tab]);
  const tabs = [
    { key: "activity", title: labels.activity, href: links.events() },
    { key: "log", title: labels.log, href: links.log() },
  ];
  return (
    <>
      <PageHeader
        title={labels.events}
        description={isPaused ? labels.paused : labels.live}
        subject={tab === "log" ? labels.log : undefined}
        actions={
          <Button
            variant={isPaused ? "primary" : "secondary"}
            icon={isPaused ? Play : Pause}
            onClick={() => setPaused(!isPaused)}
          >
            {isPaused ? labels.resume : labels.pause}
          </Button>
        }
      />
      <Card isFlush>
        {hasLog && <Tabs label={labels.source} tabs={tabs} current={tab} />}
        {tab === "log" ? <LogList isPaused={isPaused} /> : <EventList isPaused={isPaused} />}
      </Card>
    </>
  );
}
