"""Runs Home Assistant's core in the current directory, and adds its MQTT integration through the form that users fill in.

The argument is the password. The file "states" counts the switches by state. SIGUSR1 turns switch.lamp7 off.
"""

import asyncio
import collections
import pathlib
import signal
import sys

from homeassistant import bootstrap  # first, because the others have circular imports
from homeassistant import auth, config_entries, core, loader, setup


async def start():
    pathlib.Path("configuration.yaml").touch()
    hass = core.HomeAssistant(str(pathlib.Path.cwd()))
    hass.config.skip_pip = True
    loader.async_setup(hass)
    hass.config_entries = config_entries.ConfigEntries(hass, {})
    await bootstrap.async_load_base_functionality(hass)
    hass.auth = await auth.auth_manager_from_config(hass, [], [])
    for name in "homeassistant", "http":
        assert await setup.async_setup_component(hass, name, {"http": {"server_host": "127.0.0.1"}})
    await hass.async_start()
    return hass


async def submit(hass, password):
    flows = hass.config_entries.flow
    menu = await flows.async_init("mqtt", context={"source": config_entries.SOURCE_USER})
    form = await flows.async_configure(menu["flow_id"], {"next_step_id": "broker"})
    answers = {"broker": "127.0.0.1", "port": 1883, "username": "homeassistant", "password": password}
    answers["other_settings"] = {"set_ca_cert": "off", "set_client_cert": False}
    return await flows.async_configure(form["flow_id"], answers)


async def main():
    hass = await start()
    assert (await submit(hass, "wrong"))["errors"]
    assert (await submit(hass, sys.argv[1]))["type"] == "create_entry"

    def turn_off():
        hass.async_create_task(hass.services.async_call("switch", "turn_off", {"entity_id": "switch.lamp7"}))

    hass.loop.add_signal_handler(signal.SIGUSR1, turn_off)
    while True:
        counts = collections.Counter(s.state for s in hass.states.async_all("switch"))
        text = "".join(f"{n} {state}\n" for state, n in counts.items())
        await asyncio.to_thread(pathlib.Path("states").write_text, text)
        await asyncio.sleep(0.5)


asyncio.run(main())
