// Package clients tests the broker with third-party libraries and programs: Eclipse Paho for Go and
// JavaScript, MQTT.js, mosquitto_pub and mosquitto_sub. It is a separate module, so that these do not become
// dependencies of programs that embed Linnet.
package clients
