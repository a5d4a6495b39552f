// Requests the square of each number on standard input, all at once, and prints the answers as they come.
#include <iostream>

#include "tasks.hpp"

caf::behavior producer(caf::event_based_actor* self, const hive::task_actor<area, side>& squares) {
  return {[=](int length) {
    self->request(squares, caf::infinite, side{length})
        .then([=](area answer) { std::cout << length << " squared is " << answer.size << std::endl; },
              [=](caf::error& why) { std::cout << length << ": " << to_string(hive::to_error(why)) << std::endl; });
  }};
}

int main() {
  caf::actor_system_config config;
  caf::actor_system system{config};
  hive::app app{"shapes"};

  const auto squares = hive::spawn_client(system, app, square);
  auto asker = system.spawn(producer, squares);
  for (int length = 0; std::cin >> length;) caf::anon_send(asker, length);

  asker = nullptr;  // it ends with its last answer
  system.await_all_actors_done();
}
