import java.util.concurrent.LinkedBlockingQueue;
import org.eclipse.paho.mqttv5.client.*;
import org.eclipse.paho.mqttv5.client.persist.MemoryPersistence;
import org.eclipse.paho.mqttv5.common.*;
import org.eclipse.paho.mqttv5.common.packet.MqttProperties;

/** Republishes the messages of "in" to "out". Arguments: port, user, password, Topic Alias Maximum. */
public class PahoEcho {
  public static void main(String[] args) throws Exception {
    var client = new MqttAsyncClient("ssl://127.0.0.1:" + args[0], "paho", new MemoryPersistence());
    var options = new MqttConnectionOptions();
    options.setUserName(args[1]);
    options.setPassword(args[2].getBytes());
    if (!args[3].equals("0")) options.setTopicAliasMaximum(Integer.valueOf(args[3]));
    client.connect(options).waitForCompletion();
    var inbox = new LinkedBlockingQueue<MqttMessage>();
    var properties = new MqttProperties();
    properties.setSubscriptionIdentifiers(java.util.List.of(0));
    client.subscribe(new MqttSubscription("in", 2), null, null, (topic, message) -> inbox.add(message), properties)
        .waitForCompletion();
    // Without a subscriber, PUBACK has the reason code 0x10.
    for (int qos = 0; qos <= 2; qos++) client.publish("unheard", new byte[1], qos, false).waitForCompletion();
    System.out.println("ready");
    while (true) {
      var message = inbox.take();
      client.publish("out", message.getPayload(), message.getQos(), false).waitForCompletion();
    }
  }
}
