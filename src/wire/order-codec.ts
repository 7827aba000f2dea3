/** Codecs for the order of commands. */
import type { DeletePreview, Ordered, RequestId } from '../core/model/metadata.ts';
import {
  CHOICE_KINDS,
  VALUE_NAMES,
  type Choice,
  type LatestChoice,
  type Order,
} from '../core/model/cluster/order.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { fieldsOf, oneOf, required } from './wire-error.ts';

const kindFrom = oneOf('kind', CHOICE_KINDS);
const valueFrom = oneOf('value', VALUE_NAMES);

function choiceFrom(message: wire.Choice | undefined): Choice {
  const choice = fieldsOf(required(message, 'choice'));
  return { ...choice, kind: kindFrom(choice.kind) };
}

export function orderTo(order: Order | undefined): wire.Order | undefined {
  return order && { ...order, stated: order.stated && { names: order.stated } };
}

export function orderedFrom(message: wire.Order | undefined): Ordered {
  if (message === undefined) return {};
  const { choice, isRefusable, stated, unstartedAt } = message;
  const order = {
    choice: choiceFrom(choice),
    isRefusable,
    ...(stated && { stated: stated.names.map(valueFrom) }),
    ...(unstartedAt !== undefined && { unstartedAt }),
  };
  return { order };
}

export function deletePreviewFrom(message: wire.DeletePreview, requestId: RequestId): DeletePreview {
  const { preview, prefix, choice } = message;
  return { kind: 'delete-preview', requestId, preview, prefix, choice: choiceFrom(choice) };
}

export function latestChoiceTo(row: LatestChoice): wire.LatestChoice {
  return { values: [], isTentative: false, ...row };
}

export function latestChoiceFrom(message: wire.LatestChoice): LatestChoice {
  const { choice, values, isTentative, ...row } = fieldsOf(message);
  return {
    ...row,
    choice: choiceFrom(choice),
    ...(values.length > 0 && { values: values.map(valueFrom) }),
    ...(isTentative && { isTentative }),
  };
}
