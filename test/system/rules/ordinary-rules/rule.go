// Five rules in Go, written without regard for fuel. The first topic level selects the rule.
package main

import (
	"encoding/json"
	"fmt"
	"strings"
)

var latest = map[string]map[string]any{}
var windows = map[string][]float64{}

func OnMessage(message *Message) {
	rule, device, _ := strings.Cut(message.Topic, "/")
	var reading map[string]any
	if json.Unmarshal(message.Payload, &reading) != nil {
		message.Refuse(0x99)
		return
	}
	celsius, _ := reading["celsius"].(float64)
	status, _ := reading["status"].(string)
	message.Changed()
	switch rule {
	case "label":
		message.Payload = []byte(fmt.Sprintf(`{"machine":%q}`, device))
	case "convert":
		reading["fahrenheit"] = celsius*1.8 + 32
		message.Payload, _ = json.Marshal(reading)
	case "changes":
		if latest[device]["status"] == status {
			message.Drop()
		}
		latest[device] = reading
	case "average":
		window := append(windows[device], celsius)
		window = window[max(0, len(window)-10):]
		windows[device] = window
		sum := 0.0
		for _, value := range window {
			sum += value
		}
		message.Payload, _ = json.Marshal(map[string]float64{"mean": sum / float64(len(window))})
	default:
		message.Topic = "status/" + strings.ToLower(status) + "/" + device
	}
}
