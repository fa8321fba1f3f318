import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;

/** Republishes the messages of "in" to "out". Arguments: port, user, password, Topic Alias Maximum. */
public class HiveMqEcho {
  public static void main(String[] args) throws Exception {
    var client = Mqtt5Client.builder()
        .serverHost("127.0.0.1").serverPort(Integer.parseInt(args[0])).sslWithDefaultConfig().buildBlocking();
    client.connectWith()
        .simpleAuth().username(args[1]).password(args[2].getBytes()).applySimpleAuth()
        .restrictions().topicAliasMaximum(Integer.parseInt(args[3])).applyRestrictions()
        .send();
    var inbox = client.publishes(MqttGlobalPublishFilter.SUBSCRIBED);
    client.subscribeWith().topicFilter("in").qos(MqttQos.EXACTLY_ONCE).send();
    // Without a subscriber, PUBACK has the reason code 0x10.
    for (var qos : MqttQos.values()) client.publishWith().topic("unheard").qos(qos).send();
    System.out.println("ready");
    while (true) {
      var message = inbox.receive();
      client.publishWith().topic("out").qos(message.getQos()).payload(message.getPayloadAsBytes()).send();
    }
  }
}
