package main

import "encoding/json"

type reading struct {
	Celsius    *float64 `json:"celsius"`
	Fahrenheit float64  `json:"fahrenheit"`
}

// encoding/json caches type information on first use. Warm the cache here so that no message is delayed.
func init() {
	var reading reading
	_ = json.Unmarshal([]byte("{}"), &reading)
	_, _ = json.Marshal(reading)
}

// OnMessage is the rule. It is called once for each message.
func OnMessage(message *Message) {
	if message.Retain && len(message.Payload) == 0 {
		return // Clears a retained message.
	}
	var reading reading
	if json.Unmarshal(message.Payload, &reading) != nil || reading.Celsius == nil {
		message.Refuse(0x99) // Payload format invalid
		return
	}
	reading.Fahrenheit = *reading.Celsius*1.8 + 32
	message.Payload, _ = json.Marshal(reading)
	message.Changed()
}
