// Prints a line for each completed task. With an argument, it continues behind the event with that number.
#include <iostream>
#include <string>

#include <hive/caf.hpp>

hive::listener_actor::behavior_type auditor(hive::listener_actor::pointer self) {
  return {[](const hive::event& event) { std::cout << event.seq << ' ' << event.task_id << std::endl; },
          [=](const hive::subscription_ended& end) { self->quit(hive::make_error(end.why)); }};
}

int main(int argc, char** argv) {
  caf::actor_system_config config;
  caf::actor_system system{config};
  hive::app app{"shapes"};

  hive::event_options wanted{.names = {"task.completed"}, .task_types = {"shapes.square"}};
  if (argc > 1) wanted.after = std::stoull(argv[1]);
  const auto listener = system.spawn(auditor);
  hive::subscribe(system, app, wanted, listener);

  caf::scoped_actor self{system};
  self->monitor(listener);
  self->receive([](const caf::down_msg& down) { std::cerr << to_string(hive::to_error(down.reason)) << '\n'; });
  return 1;
}
