// Uses the HTTP API at the URL in HIVE through the client that openapi-generator generates.

import java.math.BigDecimal;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.FutureTask;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.EventBusApi;
import org.openapitools.client.api.NodeApi;
import org.openapitools.client.api.PlanSupervisorApi;
import org.openapitools.client.api.SessionsApi;
import org.openapitools.client.api.TaskManagerApi;
import org.openapitools.client.model.*;

public final class Main {
  private static final Map<String, String> PAYLOAD = Collections.singletonMap("image", "a.png");
  private static final long PEAK_MEMORY_BYTES = (5L << 30) + 1;
  private static final int PLANS = 32;

  private static final ApiClient client = new ApiClient().setBasePath(System.getenv("HIVE")).setReadTimeout(60_000);
  private static final TaskManagerApi tasks = new TaskManagerApi(client);

  private static void expect(Object got, Object want) {
    if (!Objects.equals(got, want)) throw new AssertionError("got " + got + ", want " + want);
  }

  private static String create() throws ApiException {
    NewTask single = new NewTask().type("resize").payload(PAYLOAD);
    String id = tasks.createTasks(new CreateTasksRequest(single), null, null, null).getTaskId();

    List<NewTask> batch = Arrays.asList(new NewTask().type("mail"), new NewTask().type(""));
    List<TaskResultItem> items = tasks.createTasks(new CreateTasksRequest(batch), null, null, null).getItems();
    expect(items.get(0).getState(), TaskState.QUEUED);
    expect(items.get(1).getStatus().getCode().getValue(), "invalid_argument");
    return id;
  }

  /** Completes one task with its payload as the result. */
  private static ReportTasksResponse work() throws ApiException {
    SessionsApi sessions = new SessionsApi(client);
    OpenSessionRequest request = new OpenSessionRequest().name("resizer").addTaskTypesItem("resize");
    String session = sessions.openSession(request).getSessionId();
    TaskAssignment task = sessions.claimTasks(session, null, new ClaimRequest()).getTasks().get(0);
    TaskReport report =
        new TaskReport()
            .taskId(task.getTaskId())
            .attempt(task.getAttempt())
            .completed(new Completed().result(task.getSpec().getPayload()))
            .usage(new ResourceUsage().peakMemoryBytes(PEAK_MEMORY_BYTES));
    TaskReport log =
        new TaskReport().taskId(task.getTaskId()).attempt(task.getAttempt()).log(new LogLines().data("resized\n"));
    return sessions.reportOverHttp(session, new SessionReports().reports(Arrays.asList(log, report)), null);
  }

  /** About half of the hashes of idempotent plans exceed a long. */
  private static void readPlanHashes() throws ApiException {
    PlanSupervisorApi plans = new PlanSupervisorApi(client);
    for (int number = 0; number < PLANS; number++) {
      PlanDocument document = new PlanDocument().name("plan " + number).addStepsItem(new PlanStepSpec().name("only"));
      plans.createPlan(new CreatePlanRequest().document(document), document.getName(), null, null);
    }
    List<BigDecimal> hashes = new ArrayList<>();
    for (Plan plan : plans.listPlans(null, null, null, null, null, null, null, null, null, null).getPlans()) {
      hashes.add(plan.getSpec().getContentHash());
    }
    expect(hashes.size(), PLANS);
    expect(Collections.max(hashes).toBigIntegerExact().bitLength(), 64);
  }

  private static void publish() throws ApiException {
    EventBusApi events = new EventBusApi(client);
    PublishItem event = new PublishItem().workflow(new WorkflowEvent().name("order.paid"));
    long first = events.publishEvents(new PublishEventsRequest(event), null, null).getSeq();
    PublishEventsRequest batch = new PublishEventsRequest(Collections.singletonList(event));
    expect(events.publishEvents(batch, null, null).getItems().get(0).getSeq() > first, true);
  }

  public static void main(String[] arguments) throws Exception {
    String id = create();
    FutureTask<ReportTasksResponse> worker = new FutureTask<>(Main::work);
    new Thread(worker).start();
    Task task = tasks.getTasks(id, null, null, null, null, null, "30s");
    worker.get();
    expect(task.getStatus().getState(), TaskState.COMPLETED);
    expect(task.getResult().getPayload(), PAYLOAD);
    expect(task.getStatus().getUsage().getPeakMemoryBytes(), PEAK_MEMORY_BYTES);
    expect(new String(Files.readAllBytes(tasks.getResult(id, null).toPath()), "UTF-8"), "{\"image\":\"a.png\"}");
    expect(tasks.getTaskLogs(id, null, null, null, null, null).getChunks().get(0).getData(), "resized\n");
    readPlanHashes();
    publish();
    expect(new NodeApi(client).getStatus(null, null, null).getRole(), "standalone");
    System.out.println("The Java client works.");
  }
}
