"""Runs Home Assistant's core with its MQTT integration, and without network discovery, analytics and the web server.

Arguments: a configuration folder, and the data of the MQTT config entry as JSON.
Prints each change of state, and publishes it to echo/ENTITY if it is "echo".
"""

import asyncio
import json
import sys

from homeassistant import bootstrap, config_entries, core, loader


async def main(folder, data):
    hass = core.HomeAssistant(folder)
    hass.config.skip_pip = True
    loader.async_setup(hass)
    hass.config_entries = config_entries.ConfigEntries(hass, {})
    await bootstrap.async_load_base_functionality(hass)
    # The integration needs these only for its setup dialog.
    for domain in ("http", "file_upload"):
        hass.config.components.add(domain)

    async def changed(event):
        state = event.data["new_state"]
        print(state.entity_id, state.state, flush=True)
        if state.state == "echo":
            message = {"topic": f"echo/{state.entity_id}", "payload": state.state, "qos": 1}
            await hass.services.async_call("mqtt", "publish", message, blocking=True)

    hass.bus.async_listen("state_changed", changed)
    await hass.async_start()
    entry = config_entries.ConfigEntry(
        domain="mqtt", title="MQTT", source="user", version=2, minor_version=1,
        data=data, options={}, discovery_keys={}, subentries_data=None, unique_id=None,
    )
    await hass.config_entries.async_add(entry)
    print("integration", entry.state.value, flush=True)
    await asyncio.Event().wait()


asyncio.run(main(sys.argv[1], json.loads(sys.argv[2])))
