// The worker of docs/clients/cpp.md: greets whoever the payload names.
//
//   HIVE_ENDPOINT=127.0.0.1:7117 ./greeter &
//   hivectl task create --type greet --payload '{"name": "Ada"}' --watch
#include <hive/hive.hpp>
#include <iostream>
#include <string>

struct person {
  std::string name;
};

constexpr hive::task<std::string(person)> greet{"greet"};

int main() try {
  hive::app app{"greeter", {.slots = 4}};  // finds the node as hivectl does: HIVE_ENDPOINT, hive.toml
  app.on(greet, [](const person& who) { return "hello " + who.name; });
  return app.work();  // until SIGTERM or Ctrl-C
} catch (const hive::call_error& wrong_setting) {
  std::cerr << wrong_setting.what() << "\n";
  return 1;
}
